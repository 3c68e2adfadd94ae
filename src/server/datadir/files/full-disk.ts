import type { WriteRepeater } from "../../../../storage/disk/disk.ts";
import { isDiskFull } from "../../../../storage/store/errors.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";

/** Another program may fill the disk only for a moment. A member that stopped could not start again before there is room. */
const PATIENCE_MS = 30_000;
const PAUSE_MS = 200;

/**
 * Makes a flush wait for room on a full disk. The member goes on meanwhile, as with a slow disk, because the file of its log is allocated in
 * advance. Only writes are repeated. After a failed sync, the content of a file is unknown.
 */
export function waitingForRoom(env: Pick<Env, "now" | "setTimer">, log: Logger): WriteRepeater {
  return async (write) => {
    let failsAt: number | undefined;
    for (;;) {
      try {
        return await write();
      } catch (error) {
        if (!isDiskFull(error) || env.now() >= (failsAt ?? Number.POSITIVE_INFINITY)) throw error;
        if (failsAt === undefined) {
          log.warn({ error: String(error) }, "the disk is full; the member stops unless there is room within 30 s");
          failsAt = env.now() + PATIENCE_MS;
        }
      }
      await new Promise<void>((resolve) => env.setTimer(resolve, PAUSE_MS));
    }
  };
}
