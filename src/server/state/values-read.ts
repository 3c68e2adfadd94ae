import {
  CompareCompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type TxnRequest,
} from "../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../../raft/types.ts";
import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { decodeCommand } from "./entry.ts";
import { needsPrevious } from "./kv.ts";

/** Of each range, only this many keys are looked at. */
const RANGE_KEYS = 256;
/** The same for a whole entry. Deleted keys take time too, and the caller does not see them. */
const ENTRY_KEYS = 8_192;

export interface Readers {
  /** Whether the caller of this request waits at this member. */
  readonly isWaiting: (requestId: bigint) => boolean;
  /** Whether watchers may want the value that an event replaces. */
  readonly wantsPrevious: () => boolean;
}

/**
 * Guesses which values the apply of an entry reads, from the current state and both branches of a transaction. Ends when `onVersion`
 * returns false. A wrong guess only costs time.
 */
export function visitValuesRead(
  mvcc: Mvcc,
  { type, data }: Entry,
  readers: Readers,
  onVersion: (version: KeyVersion) => boolean,
): void {
  const decoded = type === ENTRY_NORMAL ? decodeCommand(data) : undefined;
  if (decoded?.kind !== "command") return;
  const [isAnswered, isWatched] = [readers.isWaiting(decoded.requestId), readers.wantsPrevious()];
  let goesOn = true;
  const lastVisit = mvcc.visitedKeys + ENTRY_KEYS;
  const visit = (version: KeyVersion): boolean => {
    goesOn = onVersion(version);
    return goesOn;
  };
  const read = ({ key, rangeEnd = "" }: { readonly key: string; readonly rangeEnd?: string }): void => {
    if (goesOn && mvcc.visitedKeys < lastVisit) mvcc.visit(key, rangeEnd, mvcc.currentRevision, visit, RANGE_KEYS);
  };
  const change = (request: PutRequest | DeleteRangeRequest): void => {
    if (isWatched || (isAnswered && request.prevKv) || ("lease" in request && needsPrevious(request))) read(request);
  };
  const transact = ({ compare, success, failure }: TxnRequest): void => {
    for (const each of compare) {
      if (each.target === CompareCompareTarget.VALUE || each.target === CompareCompareTarget.LEASE) read(each);
    }
    for (const { request } of [...success, ...failure]) {
      if (request === undefined) continue;
      if (request.kind === "requestTxn") transact(request.value);
      else if (request.kind !== "requestRange") change(request.value);
      else if (isAnswered && !request.value.countOnly) read(request.value);
    }
  };
  const { put, deleteRange, txn } = decoded.request;
  for (const request of [put, deleteRange]) if (request !== undefined) change(request);
  if (txn !== undefined) transact(txn);
}
