import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Config } from "../../config/config.ts";
import { memberDirOf } from "../files/state-files.ts";

const CHECK_MS = 250;
const REMIND_MS = 30_000;
/** Longer than a member needs to stop. */
const UNSURE_MS = 30_000;

export interface PredecessorDeps {
  readonly env: Pick<Env, "now" | "setTimer">;
  readonly log: Logger;
  /** Returns the id of the process that holds the lock, if there is one. */
  readonly lockHolder: (path: string) => Promise<number | undefined>;
  /** Undefined if the system does not tell. */
  readonly hasOpenFilesIn: (pid: number, directory: string) => Promise<boolean | undefined>;
  /** Rejects if another process listens on an address of this member. */
  readonly checkAddresses: () => Promise<void>;
}

/**
 * Waits, like etcd, while another process uses the data directory: when a member is replaced, the old process may still be
 * stopping. If that process also has an address of this member, it is not about to stop. If it has no file open here, the
 * directory is a copy of its own. The start reports both. A process in another pid namespace is not visible (node-lock.ts).
 */
export async function waitForPredecessor(config: Config, deps: PredecessorDeps): Promise<void> {
  const { env, log, lockHolder, hasOpenFilesIn, checkAddresses } = deps;
  const startedAt = env.now();
  let remindAt = startedAt;
  for (;;) {
    const memberDir = memberDirOf(config);
    const pid = await lockHolder(`${memberDir}/lock`);
    if (pid === undefined) return;
    const isHere = await hasOpenFilesIn(pid, memberDir);
    if (isHere === false || (isHere === undefined && env.now() >= startedAt + UNSURE_MS)) return;
    try {
      await checkAddresses();
    } catch {
      return;
    }
    if (env.now() >= remindAt) {
      log.warn({ pid, "data-dir": config.dataDir }, "another process uses the data directory; waiting for its end");
      remindAt = env.now() + REMIND_MS;
    }
    await new Promise<void>((resolve) => env.setTimer(resolve, CHECK_MS));
  }
}
