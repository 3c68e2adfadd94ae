import type { WriteRepeater } from "../../../../storage/disk/disk.ts";
import { isDiskFull } from "../../../../storage/store/errors.ts";
import type { Logger } from "../../../platform/logging/log.ts";

/** The member whose writes wait. */
export interface RunningMember {
  /** The time until the next attempt. Resolves at once when the member stops. */
  readonly pause: () => Promise<void>;
  readonly isStopping: () => boolean;
  /** Deletes files that the member does not need. */
  readonly makeRoom: () => void;
}

/**
 * Makes the writes of the log and the store wait for room, for as long as the member runs. The member treats that like a disk that
 * hangs. If it stopped instead, it could not start again before there is room, and could not tell the others that it is full.
 *
 * A failed sync is never repeated, because the content of the file is then unknown.
 */
export class FullDisk {
  readonly #log: Logger;
  #member: RunningMember | undefined;
  #waitingWrites = 0;

  constructor(log: Logger) {
    this.#log = log;
  }

  get hasWaitingWrites(): boolean {
    return this.#waitingWrites > 0;
  }

  /** Before this call, and once the member stops, a write fails on a full disk. So no start or stop hangs. */
  waitWhileRunning(member: RunningMember): void {
    this.#member = member;
  }

  readonly repeatWrite: WriteRepeater = async (write) => {
    let isWaiting = false;
    try {
      for (;;) {
        try {
          return await write();
        } catch (error) {
          const member = this.#member;
          if (!isDiskFull(error) || member === undefined || member.isStopping()) throw error;
          if (!isWaiting && this.#waitingWrites++ === 0) {
            const advice = "free space on the disk, or enlarge it";
            this.#log.warn({ error: String(error), advice }, "the disk is full; the member waits for room");
          }
          isWaiting = true;
          member.makeRoom();
          await member.pause();
        }
      }
    } finally {
      if (isWaiting) this.#waitingWrites--;
    }
  };
}
