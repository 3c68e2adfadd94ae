import type { Backend } from "../../storage/backend.ts";
import type { Disk } from "../../storage/disk/disk.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { Logger } from "../platform/logging/log.ts";

/** The locks and stores that a start has opened so far. A failed start releases them. */
export class StartResources {
  readonly #disk: Disk;
  readonly #locks: { release(): Promise<void> }[] = [];
  backend: Backend | undefined;
  wal: Wal | undefined;
  /** The state store, if this start has created it. */
  newState: string | undefined;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  async lock(path: string): Promise<void> {
    this.#locks.push(await this.#disk.lock(path));
  }

  readonly unlock = async (): Promise<void> => {
    for (let lock = this.#locks.pop(); lock !== undefined; lock = this.#locks.pop()) await lock.release();
  };

  /** Closes and releases everything, and removes a new state store. Failures are only logged. */
  async discard(log: Logger): Promise<void> {
    const closed = Promise.all([this.wal?.close(), this.backend?.close()]).then(async () => {
      if (this.newState !== undefined) await this.#disk.removeTree(this.newState);
    });
    for (const result of await Promise.allSettled([closed, closed.finally(this.unlock)])) {
      if (result.status === "rejected") log.warn({ error: String(result.reason) }, "could not clean up");
    }
  }
}
