/** Tries a transaction before it is proposed. The state may change until it is applied, so the apply cannot rely on this. */
import { CompareCompareTarget, type RequestOp, type TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { lowerBound } from "../../../storage/mvcc/lower-bound.ts";
import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { ApiError, Code } from "../../api/errors.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import { choose, findInChosen, type Operation } from "./compare.ts";
import { KeyCursor } from "./key-cursor.ts";
import { needsPrevious } from "./kv.ts";
import type { StateMachine } from "./machine.ts";
import { sortInSlices } from "./slices.ts";
import { Checks, checkRanges } from "./txn.ts";
import { isSmallWork } from "./work.ts";

/**
 * The most work of one transaction (meter.ts). It takes ten seconds or more, which is longer than the requests behind it wait. 128
 * comparisons of two million keys fit.
 */
export const TXN_WORK = 1 << 28;
/** No key takes less of `Mvcc.heapBytes`. */
const LEAST_KEY_BYTES = 100;
/** A range of a delete is visited twice. */
const DELETE_VISITS = 2;
/** So many of the largest values are far below the limit. */
const FEW_VALUES = 256;
/** The sizes of so many values are looked up in one step. That takes far less time than the reads that are charged for them. */
const SIZED_KEYS = 256;

export const tooMuchWork = (limit: number): ApiError =>
  new ApiError(
    Code.InvalidArgument,
    `quorate: this transaction is too much work (more than ${limit} visits of keys, where a value that is read counts as 128 ` +
      "visits and one more for each 64 bytes): split it, or use smaller ranges",
  );

type State = Pick<StateMachine, "mvcc" | "leases">;

/** Whether `refusalOf` could refuse the transaction. This takes little time. */
export function needsTrial(state: State, request: TxnRequest, limit = TXN_WORK): boolean {
  const outline = addToOutline({ scans: 0, puts: 0, values: 0, scansValues: false, readsAtRevision: false }, request);
  if (outline.readsAtRevision) return true;
  const mostVisits = outline.scans * (state.mvcc.heapBytes / LEAST_KEY_BYTES + outline.puts);
  const mayBeLarge = mostVisits > limit || outline.scansValues || outline.values > FEW_VALUES;
  return mayBeLarge && !isSmallWork(state, request);
}

/** What a transaction may do, in all of its branches. */
interface Outline {
  /** Walks through a range. */
  scans: number;
  puts: number;
  /** Reads of single values. */
  values: number;
  scansValues: boolean;
  readsAtRevision: boolean;
}

function addToOutline(outline: Outline, { compare, success, failure }: TxnRequest): Outline {
  for (const { target, rangeEnd } of compare) {
    if (rangeEnd !== "") outline.scans++;
    if (target !== CompareCompareTarget.VALUE && target !== CompareCompareTarget.LEASE) continue;
    outline.values++;
    outline.scansValues ||= rangeEnd !== "";
  }
  for (const op of success) addOpToOutline(outline, op);
  for (const op of failure) addOpToOutline(outline, op);
  return outline;
}

function addOpToOutline(outline: Outline, { request }: RequestOp): void {
  if (request?.kind === "requestTxn") addToOutline(outline, request.value);
  else if (request?.kind === "requestPut") {
    outline.puts++;
    if (needsPrevious(request.value)) outline.values++;
  } else if (request?.kind === "requestDeleteRange") {
    if (request.value.rangeEnd !== "") outline.scans += DELETE_VISITS;
  } else if (request !== undefined) {
    const { rangeEnd, revision, keysOnly } = request.value;
    if (rangeEnd !== "") outline.scans++;
    // The limit of the response bounds the values that other ranges read.
    if (keysOnly) outline.values++;
    outline.scansValues ||= keysOnly && rangeEnd !== "";
    outline.readsAtRevision ||= revision !== 0;
  }
}

/**
 * Tries a transaction on the current revision, which the caller must pin. Returns an error if it must not get into the log:
 *
 * - It is too much work. All later writes would wait for it, on all members.
 * - It would be refused because of the revision of a range. Members of etcd that did not receive it from the client skip its
 *   ranges, and carry out its writes.
 */
export function refusalOf(
  state: State,
  request: TxnRequest,
  meter: Meter,
  limit = TXN_WORK,
): Sliced<ApiError | undefined> {
  return within(limit, meter, trial(state, request, meter));
}

function* trial({ mvcc, leases }: State, request: TxnRequest, meter: Meter): Sliced<ApiError | undefined> {
  const revision = mvcc.currentRevision;
  const chosen = yield* choose(mvcc, request, revision, meter);
  const ops: Operation[] = [];
  findInChosen(chosen, (op) => void ops.push(op));
  yield* chargeOps(mvcc, ops, revision, meter);
  // The state machine reports this error, which comes first.
  if (new Checks(mvcc, leases).puts(chosen) !== undefined) return undefined;
  return checkRanges(mvcc, chosen);
}

/** Charges the visits and reads of the operations. Changes are free, because no transaction can change a key more than a few times. */
function* chargeOps(mvcc: Mvcc, ops: readonly Operation[], revision: number, meter: Meter): Sliced<void> {
  const unsorted = ops.flatMap((request) => (request.kind === "requestPut" ? request.value.key : []));
  const putKeys = yield* sortInSlices(unsorted, (a, b) => (a < b ? -1 : a > b ? 1 : 0), meter);
  for (const request of ops) {
    const { key } = request.value;
    const end = request.kind === "requestPut" ? "" : request.value.rangeEnd;
    let reads = readsOf(request);
    const visitor = (version: KeyVersion): boolean => {
      meter.read(mvcc.valueBytes(version));
      return --reads > 0;
    };
    for (const cursor = new KeyCursor(mvcc, { key, rangeEnd: end }, revision); !cursor.isDone && reads > 0; ) {
      if (meter.isSpent) yield;
      cursor.visit(SIZED_KEYS, visitor);
      meter.visited(cursor.isDone ? 0 : SIZED_KEYS);
    }
    if (end === "") continue;
    const visits = request.kind === "requestDeleteRange" ? DELETE_VISITS : 1;
    const ownKeys = (end === "\0" ? putKeys.length : lowerBound(putKeys, end)) - lowerBound(putKeys, key);
    meter.visited(visits * (Math.max(0, ownKeys) + mvcc.indexedKeys(key, end)));
    if (meter.isSpent) yield;
  }
}

/** The most values that an operation reads without returning them. */
function readsOf(request: Operation): number {
  if (request.kind === "requestPut") return needsPrevious(request.value) ? 1 : 0;
  if (request.kind !== "requestRange" || !request.value.keysOnly || request.value.countOnly) return 0;
  return request.value.limit > 0 ? request.value.limit : Number.POSITIVE_INFINITY;
}

/** Gives up when the work exceeds the limit. */
export function* within<Result>(limit: number, meter: Meter, slices: Sliced<Result>): Sliced<Result | ApiError> {
  for (;;) {
    const step = slices.next();
    if (meter.total > limit) return tooMuchWork(limit);
    if (step.done) return step.value;
    yield;
  }
}
