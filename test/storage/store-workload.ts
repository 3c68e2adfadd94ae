import { setImmediate } from "node:timers/promises";
import type { Backend, Bucket } from "../../storage/backend.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { CONSISTENT_INDEX, revisionKey, tombstoneKey } from "../../storage/schema.ts";
import { createMemoryBackend } from "../support/memory-backend.ts";
import type { Random } from "../support/random.ts";
import { contentOf, noise } from "./store-fixtures.ts";

export const TABLE_BUCKETS: readonly Bucket[] = ["lease", "meta", "members", "members_removed"];
export const TABLE_KEYS = ["", "a", "a\0", "a/b", CONSISTENT_INDEX, "~seal", "\x80", "\xff\xff"];

/** Makes the same random changes to a store and to its model. */
export class Workload {
  model = createMemoryBackend();
  /** All keys of the bucket `key` that were ever put. */
  readonly keys = [revisionKey(1, 0), "no revision"];
  /** The content of the new store, and the content at the start of each flush. */
  readonly flushed: Promise<string[]>[] = [Promise.resolve([])];
  /** The position in `flushed` of the last flush that has resolved. */
  acknowledged = 0;
  store: Backend;
  readonly #random: Random;
  #flush: Promise<void> = Promise.resolve();
  #main = 1;

  constructor(store: Backend, random: Random) {
    this.store = store;
    this.#random = random;
  }

  change(): void {
    const random = this.#random;
    const drawn = random.below(100);
    const [bucket, key] = [random.pick(TABLE_BUCKETS), random.pick(TABLE_KEYS)];
    const value = this.#value();
    if (drawn < 45) this.#putRevision();
    else if (drawn < 60) this.delete([random.pick(this.keys)]);
    else if (drawn < 75) this.delete(this.keys.slice(-1 - random.below(25)).slice(0, random.below(8)));
    else if (drawn < 85) this.#both((backend) => backend.put(bucket, key, value));
    else if (drawn < 92) this.#both((backend) => backend.delete(bucket, key));
    else this.#both((backend) => backend.putAppliedIndex(this.#main));
  }

  delete(keys: readonly string[]): void {
    for (const key of keys) this.#both((backend) => backend.delete("key", key));
  }

  #putRevision(): void {
    const random = this.#random;
    this.#main += random.chance(0.9) ? 1 : random.pick([2, 200, 2 ** 32 - 2, 2 ** 32, 2 ** 40]);
    for (const sub of random.chance(0.8) ? [0] : [0, 1, 64, 2 ** 30, 2 ** 31 - 1]) {
      for (const key of [revisionKey(this.#main, sub), tombstoneKey(this.#main, sub)]) {
        this.keys.push(key);
        const value = this.#value();
        if (random.chance(0.6)) this.#both((backend) => backend.put("key", key, value));
      }
    }
  }

  #value(): Buffer {
    const random = this.#random;
    const length = random.chance(0.002) ? random.pick([70_000, 1_100_000]) : random.pick([0, 1, 20, 64, 150]);
    return random.chance(0.5) ? noise(random, length) : Buffer.alloc(length, random.below(256));
  }

  #both(change: (backend: Backend) => void): void {
    change(this.store);
    change(this.model);
  }

  /** Waits for earlier flushes first. */
  flush(): Promise<void> {
    this.#flush = this.#flush.then(async () => {
      const position = this.flushed.push(contentOf(this.model)) - 1;
      await Promise.all([this.store.flush(), this.model.flush()]);
      this.acknowledged = position;
    });
    return this.#flush;
  }

  defragment(minShare = 0): Promise<void> {
    return this.store.defragment({ minShare, flushed: () => this.flush() });
  }
}

/**
 * Returns a disk whose operations take a random number of turns, and the paths of its open segments. An operation on a closed
 * segment fails. `onOperation` may throw.
 */
export function slowDisk(
  random: Random,
  onOperation: MemoryDisk["before"] = () => undefined,
): { disk: MemoryDisk; open: Set<string> } {
  const [disk, open] = [new MemoryDisk(), new Set<string>()];
  disk.before = async (operation) => {
    const { kind, path } = operation;
    while (random.chance(0.5)) await setImmediate();
    if (kind === "close") open.delete(path);
    await onOperation(operation);
    if (!path.endsWith(".seg")) return;
    if (kind === "open" || kind === "create") open.add(path);
    if (["read", "write", "sync"].includes(kind) && !open.has(path)) throw new Error(`${kind} of the closed ${path}`);
  };
  return { disk, open };
}

export function segmentsOn(disk: MemoryDisk): string[] {
  return disk.paths().filter((path) => path.endsWith(".seg"));
}
