import { createHash } from "node:crypto";
import type { WireRange } from "../key-range.ts";
import { type Read, unlessCompacted } from "./member-reads.ts";

/** All watches of a member repeat their reads at once when that member fails, so the reads must be small. */
const SAMPLED_KEYS = 100;

/** The first keys of a watch at its start. They identify the timeline for a watch that receives few changes, or none. */
export class KeySample {
  readonly revision: number;
  readonly #range: WireRange;
  readonly #digest: string;
  readonly #only: "put" | "delete" | undefined;

  private constructor(revision: number, range: WireRange, digest: string, only: "put" | "delete" | undefined) {
    this.revision = revision;
    this.#range = range;
    this.#digest = digest;
    this.#only = only;
  }

  /** `only` is the filter of the watch. */
  static async read(read: Read, watched: WireRange, only: "put" | "delete" | undefined): Promise<KeySample> {
    for (;;) {
      // A compaction can come between the two reads.
      const found = await unlessCompacted(readSample(read, watched, 0));
      if (found !== undefined) return new KeySample(found.revision, found.range, found.digest, only);
    }
  }

  /** Whether the cluster now has other content at the revision of the sample. */
  async differs(read: Read): Promise<boolean> {
    const again = await unlessCompacted(readSample(read, this.#range, this.revision));
    return again !== undefined && again.digest !== this.#digest;
  }

  /** Whether the keys have a change that passes the filter, after the revision `from` and up to the revision `to`. */
  async hasChangeBetween(read: Read, from: number, to: number): Promise<boolean> {
    if (from >= to) return false;
    const later = await unlessCompacted(read({ ...this.#range, revision: to, keysOnly: true, limit: SAMPLED_KEYS }));
    if (later === undefined) return false;
    if (this.#only !== "delete" && later.pairs.some(({ modRevision }) => modRevision > from)) return true;
    if (this.#only === "put") return false;
    const earlier = await unlessCompacted(read({ ...this.#range, revision: from, countOnly: true }));
    return earlier !== undefined && later.count < earlier.count;
  }
}

/** Hashes the names and revisions of the first keys, and the newest of their values. Revision 0 is the present. */
async function readSample(read: Read, { key, rangeEnd }: WireRange, at: number) {
  const keysOnly = rangeEnd !== "";
  const { header, pairs, count } = await read({ key, rangeEnd, revision: at, keysOnly, limit: SAMPLED_KEYS });
  const revision = at || header.revision;
  let [newest] = pairs.toSorted((one, other) => other.modRevision - one.modRevision);
  if (newest !== undefined && keysOnly) [newest] = (await read({ key: newest.key, revision })).pairs;
  const digest = createHash("sha256")
    .update(JSON.stringify(pairs.map((pair) => [pair.key, pair.modRevision])))
    .update(newest?.value ?? "")
    .digest("base64");
  // A member counts all keys of a range despite a limit. So later reads end after the last sampled key.
  const range = { key, rangeEnd: count > pairs.length ? `${pairs.at(-1)?.key}\0` : rangeEnd };
  return { revision, range, digest };
}
