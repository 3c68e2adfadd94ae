import { sizeKeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { CompactedError, RequestError } from "../../../client/request-error.ts";
import type { Session } from "../connection/session.ts";
import { type PrefixLimit, readPrefixLimits } from "./prefix-limits.ts";
import { type PrefixSize, PrefixSizes } from "./prefix-sizes.ts";
import { pagesOf } from "./range-reader.ts";
import { countKeys, isSameRange, latestRevision, prefixRange, type Reader, readableRanges } from "./readable.ts";
import { isCompacted, replay } from "./replay.ts";
import { throttle } from "./throttle.ts";

export interface SpaceQuestion {
  readonly prefix: string;
  readonly separator: string;
  readonly rows: number;
}

export interface SpaceProgress {
  readonly done: number;
  readonly total: number;
  readonly unit: "revisions" | "keys" | "keys of the oldest revision";
}

export interface SpaceReport {
  /** The whole prefix, and then its largest parts, each before the parts that it contains. */
  readonly rows: readonly PrefixSize[];
  readonly oldestRevision: number;
  readonly revision: number;
  /** The user may read only some keys of the prefix. */
  readonly isRestricted: boolean;
  /** Undefined if they are unknown. */
  readonly quotas: readonly PrefixLimit[] | undefined;
}

const ATTEMPTS = 3;

/** Starts again if a compaction deletes the history that it reads. */
export async function* measureSpace(
  reader: Reader & { readonly session: Session },
  { prefix, separator, rows }: SpaceQuestion,
  signal: AbortSignal,
): AsyncGenerator<SpaceProgress | SpaceReport> {
  const { connection } = reader;
  const ranges = await readableRanges(reader, prefix, signal);
  const isRestricted = !isSameRange(prefixRange(prefix), ranges[0]);
  for (let attempt = 1; ; attempt++) {
    const sizes = new PrefixSizes(prefix, separator);
    const revision = await latestRevision(connection, ranges, { signal });
    try {
      const oldestRevision = yield* addChanges(connection, ranges, revision, sizes, signal);
      // The store has the pairs of its oldest revision, and every later change.
      const hasChanges = !sizes.isEmpty;
      if (hasChanges && oldestRevision > 1) {
        const at = { revision: oldestRevision, signal };
        yield* read(connection, ranges, at, "keys of the oldest revision", (key, bytes) => sizes.addStored(key, bytes));
      }
      yield* read(connection, ranges, { revision, signal }, "keys", (key, bytes) => {
        if (!hasChanges) sizes.addStored(key, bytes);
        sizes.addCurrent(key, bytes);
      });
      const quotas = await readPrefixLimits(reader.session, ranges);
      yield { rows: sizes.largest(rows), oldestRevision, revision, isRestricted, quotas };
      return;
    } catch (error) {
      if (!isCompacted(error)) throw error;
      if (attempt < ATTEMPTS) continue;
      throw new RequestError("Aborted", "the history is compacted faster than it can be read: choose a longer prefix");
    }
  }
}

/** Adds the changes after the oldest revision, and returns that revision. */
async function* addChanges(
  connection: Connection,
  ranges: readonly WireRange[],
  revision: number,
  sizes: PrefixSizes,
  signal: AbortSignal,
): AsyncGenerator<SpaceProgress, number> {
  const isDue = throttle();
  let oldest = 1;
  for (let at = 0; at < ranges.length && oldest < revision; at++) {
    const changes = replay(connection, { range: ranges[at] as WireRange, from: oldest + 1, to: revision }, signal);
    try {
      for await (const { pair } of changes) {
        sizes.addStored(pair.key, sizeKeyValue(pair));
        if (isDue()) yield { done: pair.modRevision - oldest, total: revision - oldest, unit: "revisions" };
      }
    } catch (error) {
      if (!(error instanceof CompactedError) || !sizes.isEmpty) throw error;
      oldest = error.compactRevision;
      at = -1;
    }
  }
  return Math.min(oldest, revision);
}

async function* read(
  connection: Connection,
  ranges: readonly WireRange[],
  options: { readonly revision: number; readonly signal: AbortSignal },
  unit: SpaceProgress["unit"],
  add: (key: string, bytes: number) => void,
): AsyncGenerator<SpaceProgress> {
  const total = await countKeys(connection, ranges, options);
  const isDue = throttle();
  let done = 0;
  for await (const pairs of pagesOf(connection, ranges, options)) {
    for (const pair of pairs) add(pair.key, sizeKeyValue(pair));
    done += pairs.length;
    if (isDue()) yield { done, total, unit };
  }
}
