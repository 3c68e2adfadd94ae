/** Finds out what the holes in a copied store mean for its current keys, and for the entries that follow it. */

import {
  CompareCompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type TxnRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import type { Backend } from "../../../../storage/backend.ts";
import { closing } from "../../../../storage/disk/files.ts";
import type { KeyVersion, Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { decodeRow } from "../../../../storage/mvcc/stored-pair.ts";
import { slices } from "../../../../storage/row-slices.ts";
import { isTombstoneKey, mainOf, revisionKey } from "../../../../storage/schema.ts";
import type { Holes } from "../../../../storage/store/remains/holes.ts";
import { decodeCommand, requestOf } from "../../state/entry.ts";

const SLICE_ROWS = 1_000;

/**
 * Whether readable rows have replaced all missing rows. The keys of missing rows are unknown, but the version of a readable row shows
 * how many earlier rows of its key are missing. Each count is a lower bound. So if they add up, no missing row is current.
 */
export async function isOnlyHistory(holes: Holes, backend: Backend, mvcc: Mvcc, onSlice: () => void): Promise<boolean> {
  if (holes.missingRows === Number.POSITIVE_INFINITY) return false;
  const first = Math.max(holes.ranges[0]?.from ?? Number.POSITIVE_INFINITY, mvcc.compactRevision + 1);
  let replaced = 0;
  let [revision, changed] = [0, new Set<string>()];
  await closing(backend.snapshot(), async (snapshot) => {
    for await (const rows of holes.missingRows === 0 ? [] : slices(snapshot, "key", undefined, SLICE_ROWS)) {
      onSlice();
      for (const [rowKey, value] of rows) {
        const main = mainOf(rowKey);
        if (main < first) continue;
        if (main !== revision) [revision, changed] = [main, new Set()];
        const row = decodeRow(value);
        // Nested transactions can change a key twice in one revision. The row of a raised revision has no key.
        if (row.key === "" || changed.has(row.key)) continue;
        changed.add(row.key);
        const before = mvcc.get(row.key, main - 1);
        replaced += isTombstoneKey(rowKey) ? Number(before === undefined) : missingBefore(row, before, mvcc);
      }
    }
  });
  return replaced === holes.missingRows;
}

/** Counts the missing rows between a put and the readable version before it. Compacted rows do not count as missing. */
function missingBefore(put: Omit<KeyVersion, "mod">, before: KeyVersion | undefined, mvcc: Mvcc): number {
  const { compactRevision, pendingCompaction } = mvcc;
  const areLaterRowsKept =
    before !== undefined && (before.mod.main > compactRevision || pendingCompaction === undefined);
  if (before?.createRevision === put.createRevision) {
    const puts = put.version - before.version - 1;
    return areLaterRowsKept ? puts : Math.min(puts, 1);
  }
  const puts = put.createRevision > compactRevision ? put.version - 1 : Math.min(put.version - 1, 1);
  // The key was created anew, so its tombstone is missing too.
  return puts + Number(areLaterRowsKept);
}

/** Returns the revision below which the last readable write of a key may not be its last write. */
export function doubtfulBelow(
  { ranges, compactedBelow }: Pick<Holes, "ranges" | "compactedBelow">,
  mvcc: Mvcc,
): number {
  // A finished compaction has deleted all earlier rows of the keys that were written before it.
  const finished = mvcc.pendingCompaction === undefined ? mvcc.compactRevision : 0;
  return ranges.reduce((below, { to }) => (to > finished ? Math.max(below, to + 1) : below), compactedBelow);
}

export const isEmptied = ({ mod }: KeyVersion, { emptied }: Holes): boolean =>
  emptied.has(revisionKey(mod.main, mod.sub));

export function showsAuth(entry: Entry): boolean {
  const { authEnable, authenticate, header } = requestOf(entry);
  return authEnable !== undefined || authenticate !== undefined || (header?.username ?? "") !== "";
}

/** Decides whether an entry has the same effect on the copy as it had on the whole state. */
export class ReplayGuard {
  readonly #mvcc: Mvcc;
  readonly #holes: Holes;
  /** Undefined if the copy knows all its keys, so that only values can be missing. */
  readonly #doubtfulBelow: number | undefined;
  /** Keys that were put while they were doubtful. Their values are right, but their versions may not be. */
  readonly #recounted = new Set<string>();

  constructor(mvcc: Mvcc, holes: Holes, doubtfulBelow: number | undefined) {
    this.#mvcc = mvcc;
    this.#holes = holes;
    this.#doubtfulBelow = doubtfulBelow;
  }

  /** Must be called before the entry is applied. */
  admits({ type, data }: Entry): boolean {
    if (type !== ENTRY_NORMAL || (this.#doubtfulBelow === undefined && this.#holes.emptied.size === 0)) return true;
    const decoded = decodeCommand(data);
    if (decoded.kind !== "command") return true;
    const { put, deleteRange, txn, leaseRevoke } = decoded.request;
    if (put !== undefined) return this.#admitsPut(put);
    if (deleteRange !== undefined) return this.#isSure(deleteRange);
    if (txn !== undefined) return this.#admitsTxn(txn);
    return leaseRevoke === undefined || this.#doubtfulBelow === undefined;
  }

  #admitsPut({ key, ignoreValue, ignoreLease }: PutRequest): boolean {
    const range = { key, rangeEnd: "" };
    if (this.#isSure(range)) return !ignoreValue || this.#hasValues(range);
    this.#recounted.add(key);
    return !ignoreValue && !ignoreLease;
  }

  #admitsTxn({ compare, success, failure }: TxnRequest): boolean {
    for (const each of compare) {
      if (!this.#isSure(each) || (each.target === CompareCompareTarget.VALUE && !this.#hasValues(each))) return false;
    }
    for (const operations of [success, failure]) {
      for (const { request } of operations) {
        if (request?.kind === "requestPut" && !this.#admitsPut(request.value)) return false;
        if (request?.kind === "requestDeleteRange" && !this.#isSure(request.value)) return false;
        if (request?.kind === "requestTxn" && !this.#admitsTxn(request.value)) return false;
      }
    }
    return true;
  }

  /** A delete depends on its keys too, because it takes no revision if there are none. Later compares would meet other revisions. */
  #isSure({ key, rangeEnd }: KeyRange): boolean {
    if (this.#doubtfulBelow === undefined) return true;
    if (rangeEnd !== "" || this.#recounted.has(key)) return false;
    const version = this.#mvcc.get(key, this.#mvcc.currentRevision);
    return version !== undefined && version.mod.main >= this.#doubtfulBelow;
  }

  #hasValues({ key, rangeEnd }: KeyRange): boolean {
    let hasAll = true;
    this.#mvcc.visit(key, rangeEnd, this.#mvcc.currentRevision, (version) => {
      hasAll = !isEmptied(version, this.#holes);
      return hasAll;
    });
    return hasAll;
  }
}

type KeyRange = Pick<DeleteRangeRequest, "key" | "rangeEnd">;
