/** The past of a key, and of the keys under a prefix. */
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { Connection } from "../../../client/connection.ts";
import { keyText, type WireRange } from "../../../client/key-range.ts";
import { hasLeaseEnded } from "../../cli/key-space/lease-time.ts";
import { latestRevision } from "../../cli/key-space/readable.ts";
import { compactedRevision, isCompacted, type PastChange, type Reach, searchBack } from "../../cli/key-space/replay.ts";
import { readPair } from "../../cli/keys/revisions.ts";

export type ChangeKind = "created" | "changed" | "deleted";

export interface Lookup {
  /** The newest revision to look at. 0 is the current one. */
  readonly from: number;
  readonly isThorough: boolean;
}

/** Newest first. */
export interface Past<Item> extends Reach {
  readonly items: readonly Item[];
  /** The current revision. */
  readonly now: number;
}

export interface KeyChange {
  readonly revision: number;
  readonly kind: ChangeKind;
  readonly bytes: number;
  /** A revision at which the key was like this. The revision of the change itself may be compacted. */
  readonly readAt: number;
}

export interface PrefixChange extends Record<ChangeKind, number> {
  readonly revision: number;
  readonly firstKey: string;
}

export interface DeletedKey {
  readonly key: string;
  readonly revision: number;
  readonly isLeaseGone: boolean;
}

const PAGE = 30;
/** More than a page, because many deleted keys may have been created again. */
const DELETES_PER_STEP = 200;
/** Limits the memory for large values. */
const PARALLEL_READS = 16;

const kindOf = (pair: KeyValue): ChangeKind => (pair.version === 1 ? "created" : "changed");

/** Reads each version at the revision before the next one. Only a deletion has to be searched for with a watch. */
export async function keyHistory(
  connection: Connection,
  key: string,
  { from, isThorough }: Lookup,
  signal: AbortSignal,
): Promise<Past<KeyChange>> {
  const range = { key, rangeEnd: "" };
  const now = await latestRevision(connection, [range], { signal });
  const items: KeyChange[] = [];
  let next = from || now;
  try {
    while (next > 1 && items.length < PAGE) {
      const { pair } = await readPair(connection, { key, revision: next }, signal);
      if (pair !== undefined) {
        items.push({ revision: pair.modRevision, kind: kindOf(pair), bytes: pair.value.length, readAt: next });
        next = pair.modRevision - 1;
        continue;
      }
      let deleted = 0;
      const collect = async (changes: AsyncIterable<PastChange>): Promise<void> => {
        for await (const change of changes) deleted = Math.max(deleted, change.pair.modRevision);
      };
      const search = { range, to: next, now, isThorough, onlyDeletes: true };
      const reach = await searchBack(connection, search, collect, () => deleted > 0, signal);
      if (deleted === 0) return { items, now, ...reach };
      items.push({ revision: deleted, kind: "deleted", bytes: 0, readAt: deleted });
      next = deleted - 1;
    }
  } catch (error) {
    if (!isCompacted(error)) throw error;
    return { items, now, next: 0, compacted: await compactedRevision(connection, range, next, signal) };
  }
  return { items, now, next: next > 1 ? next : 0 };
}

/** The revisions that changed keys of the range. */
export async function prefixHistory(
  connection: Connection,
  range: WireRange,
  { from, isThorough }: Lookup,
  signal: AbortSignal,
): Promise<Past<PrefixChange>> {
  const now = await latestRevision(connection, [range], { signal });
  const items: PrefixChange[] = [];
  const collect = async (changes: AsyncIterable<PastChange>): Promise<PrefixChange[]> => {
    const newest: PrefixChange[] = [];
    for await (const { isDelete, pair } of changes) {
      if (newest.at(-1)?.revision !== pair.modRevision) {
        newest.push({ revision: pair.modRevision, firstKey: pair.key, created: 0, changed: 0, deleted: 0 });
        if (newest.length > PAGE + 1) newest.shift();
      }
      (newest.at(-1) as PrefixChange)[isDelete ? "deleted" : kindOf(pair)]++;
    }
    return newest.reverse();
  };
  const search = { range, to: from || now, now, isThorough };
  const reach = await searchBack(connection, search, collect, (found) => items.push(...found) > PAGE, signal);
  const beyond = items[PAGE];
  return beyond === undefined ? { items, now, ...reach } : { items: items.slice(0, PAGE), now, next: beyond.revision };
}

/** `crowded`: a revision that deleted more keys than the list contains. */
export type DeletedKeys = Past<DeletedKey> & { readonly crowded?: number };

/** The keys of the range that were deleted and do not exist again, and whose name contains `part` in any case. */
export async function deletedKeys(
  connection: Connection,
  range: WireRange,
  { from, isThorough, part }: Lookup & { readonly part: string },
  signal: AbortSignal,
): Promise<DeletedKeys> {
  const now = await latestRevision(connection, [range], { signal });
  const wanted = part.toLowerCase();
  const items = new Map<string, DeletedKey>();
  /** The newest deletion for which there was no room, and the oldest for which there was. */
  let [dropped, kept] = [0, 0];
  const collect = async (changes: AsyncIterable<PastChange>): Promise<Map<string, number>> => {
    const newest = new Map<string, number>();
    dropped = 0;
    for await (const { pair } of changes) {
      if (!keyText(pair.key).toLowerCase().includes(wanted)) continue;
      newest.delete(pair.key);
      newest.set(pair.key, pair.modRevision);
      if (newest.size <= DELETES_PER_STEP) continue;
      const [key, revision] = newest.entries().next().value as [string, number];
      newest.delete(key);
      dropped = revision;
    }
    return newest;
  };
  const describe = async ([key, revision]: [string, number]): Promise<DeletedKey | undefined> => {
    if (items.has(key) || (await readPair(connection, { key, keysOnly: true }, signal)).pair) return undefined;
    try {
      // With `keysOnly`, etcd 3.7 would leave out the lease.
      const { pair } = await readPair(connection, { key, revision: revision - 1 }, signal);
      return pair && { key, revision, isLeaseGone: await hasLeaseEnded(connection, pair, signal) };
    } catch (error) {
      if (isCompacted(error)) return undefined;
      throw error;
    }
  };
  const isEnough = async (found: Map<string, number>): Promise<boolean> => {
    kept = found.values().next().value ?? 0;
    const newestFirst = [...found].sort(([, first], [, second]) => second - first);
    while (newestFirst.length > 0) {
      const described = await Promise.all(newestFirst.splice(0, PARALLEL_READS).map(describe));
      for (const item of described) if (item) items.set(item.key, item);
    }
    return dropped > 0 || items.size >= PAGE;
  };
  const search = { range, to: from || now, now, isThorough, onlyDeletes: true };
  const reach = await searchBack(connection, search, collect, isEnough, signal);
  const found = { items: [...items.values()], now };
  if (dropped === 0) return { ...found, ...reach };
  return dropped === kept ? { ...found, next: dropped - 1, crowded: dropped } : { ...found, next: dropped };
}
