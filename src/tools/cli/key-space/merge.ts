/** Decides what `recover` takes from the snapshot of a superseded member. Both that old site and the cluster may have changed a key. */
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { hexId } from "../../../api/ids.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { CompactedError } from "../../../client/request-error.ts";
import type { Split } from "../../../server/datadir/timeline/split.ts";
import { hasSameValue, type KeyTwice } from "../keys/revisions.ts";
import type { OldSite } from "./past.ts";
import { replay } from "./replay.ts";

/** In each KeyTwice, `before` is the pair of the old site, and `after` that of the cluster. */
export interface Merge {
  readonly split: Split | undefined;
  /** False only if the old site has certainly left the key alone. It needs no values. */
  mayHaveChanged(both: KeyTwice): boolean;
  /** Says why the change of the old site may replace one of the cluster. Undefined if it does not. */
  conflictOf(both: KeyTwice): string | undefined;
}

/** Compares with the cluster as of `revision`. */
export async function openMerge(
  connection: Connection,
  old: OldSite,
  range: WireRange,
  revision: number,
  signal: AbortSignal,
): Promise<Merge> {
  const request = { key: range.key, countOnly: true };
  const { header } = await connection.call(rpcs.KVRange, request, { signal, isRepeatable: true });
  const { split } = old;
  if (split === undefined || hexId(header?.clusterId ?? 0n) !== old.clusterId) return withoutSplit(old);
  const continuedFrom = split.isGivenUp ? split.revision : split.raisedTo;
  if (revision < continuedFrom) return withoutSplit(old);
  const deleted = new Set<string>();
  if (revision === continuedFrom) return afterSplit(old, split, deleted);
  try {
    const deletions = replay(connection, { range, from: continuedFrom + 1, to: revision, onlyDeletes: true }, signal);
    for await (const { pair } of deletions) {
      if (old.lastChangeOf(pair.key) > split.revision) deleted.add(pair.key);
    }
    return afterSplit(old, split, deleted);
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
    return afterSplit(old, split, "compacted");
  }
}

/**
 * The revisions in the pairs show who has changed them, so this needs no history of the old site. Only a key that the cluster
 * has both created and deleted leaves no trace. `deleted` has such keys.
 */
function afterSplit(old: OldSite, split: Split, deleted: ReadonlySet<string> | "compacted"): Merge {
  const existedThen = (pair: KeyValue | undefined) => pair !== undefined && pair.createRevision <= split.revision;
  return {
    split,
    mayHaveChanged({ before, after }) {
      // A member that was behind the replicas lacks keys that it has not deleted.
      if (old.revision <= split.revision) return false;
      return before === undefined ? existedThen(after) : before.modRevision > split.revision;
    },
    conflictOf({ key, before, after }) {
      if (after !== undefined) return after.modRevision > split.revision ? "the cluster has written it" : undefined;
      if (existedThen(before) || (deleted !== "compacted" && deleted.has(key))) return "the cluster has deleted it";
      return deleted === "compacted" ? "the cluster may have deleted it before its last compaction" : undefined;
    },
  };
}

/** A change is free of conflict only if the old site once had exactly the pair that the cluster has now. */
function withoutSplit(old: OldSite): Merge {
  const pairAt = (key: string, revision: number) => (revision > old.revision ? undefined : old.pairAt(key, revision));
  const isFormerPair = (after: KeyValue): boolean => {
    const { key, modRevision } = after;
    const before = pairAt(key, modRevision);
    return before !== "compacted" && before?.modRevision === modRevision && hasSameValue({ key, before, after });
  };
  return {
    split: undefined,
    mayHaveChanged: ({ key, before, after }) =>
      before !== undefined || (after !== undefined && pairAt(key, after.createRevision) !== undefined),
    conflictOf: ({ after }) => (after && isFormerPair(after) ? undefined : "it is not known which site has changed it"),
  };
}
