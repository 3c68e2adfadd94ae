/** Evaluates the comparisons of a transaction. */
import { decode, EMPTY } from "../../../proto/codec.ts";
import {
  type Compare,
  CompareCompareResult,
  CompareCompareTarget,
  type RequestOp,
  type TxnRequest,
} from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import { readValue, visitSlice } from "./slices.ts";

/** A transaction with its chosen branches. It does not hold their operations, which may be decoded on demand (lazy-txn.ts). */
export interface Chosen {
  readonly request: TxnRequest;
  /** Whether the comparisons hold: for the request, and then for each transaction that it reaches, in the order of execution. */
  readonly path: boolean[];
  /** The comparisons that were evaluated. Each counts as a range in the metrics. */
  comparisons: number;
}

/** An operation that is not a transaction. */
export type Operation = Exclude<RequestOp["request"], undefined | { readonly kind: "requestTxn" }>;

/** Visits the chosen operations in the order of execution, and returns the first result that is defined. */
export function findInChosen<Result>(
  { request, path }: Chosen,
  visitor: (op: Operation) => Result | undefined,
): Result | undefined {
  let at = 0;
  const walk = (txn: TxnRequest): Result | undefined => {
    for (const { request: op } of path[at++] ? txn.success : txn.failure) {
      const result = op?.kind === "requestTxn" ? walk(op.value) : op && visitor(op);
      if (result !== undefined) return result;
    }
    return undefined;
  };
  return walk(request);
}

/**
 * Chooses the branches as of `revision`, which a caller outside the state machine must pin. A comparison holds if it holds
 * for every key in its range. An empty range compares like one key whose numbers are all 0.
 */
export function* choose(
  mvcc: Mvcc,
  request: TxnRequest,
  revision: number,
  meter: Meter,
  chosen: Chosen = { request, path: [], comparisons: 0 },
): Sliced<Chosen> {
  let succeeded = true;
  for (const compare of request.compare) {
    chosen.comparisons++;
    if (meter.isSpent) yield;
    if (compare.rangeEnd === "") {
      succeeded = holdsFor(mvcc, compare, mvcc.get(compare.key, revision), meter);
      meter.visited(0);
    } else succeeded = yield* holdsForRange(mvcc, compare, revision, meter);
    if (!succeeded) break;
  }
  chosen.path.push(succeeded);
  for (const { request: op } of succeeded ? request.success : request.failure) {
    if (op?.kind !== "requestTxn") continue;
    meter.visited(0);
    if (meter.isSpent) yield;
    yield* choose(mvcc, op.value, revision, meter, chosen);
  }
  return chosen;
}

function* holdsForRange(mvcc: Mvcc, compare: Compare, revision: number, meter: Meter): Sliced<boolean> {
  let holds: boolean | undefined;
  const visitor = (version: KeyVersion): boolean => {
    holds = holdsFor(mvcc, compare, version, meter);
    return holds;
  };
  for (let from: string | undefined = compare.key; from !== undefined; ) {
    if (meter.isSpent) yield;
    from = visitSlice(mvcc, from, compare.rangeEnd, revision, meter, visitor);
  }
  return holds ?? holdsFor(mvcc, compare, undefined, meter);
}

/** `version` is undefined for a missing key. */
function holdsFor(mvcc: Mvcc, compare: Compare, version: KeyVersion | undefined, meter: Meter): boolean {
  const { target, targetUnion: union } = compare;
  switch (target) {
    case CompareCompareTarget.VERSION:
      return resultIs(compare, (version?.version ?? 0) - (union?.kind === "version" ? union.value : 0));
    case CompareCompareTarget.CREATE:
      return resultIs(compare, (version?.createRevision ?? 0) - (union?.kind === "createRevision" ? union.value : 0));
    case CompareCompareTarget.MOD:
      return resultIs(compare, (version?.mod.main ?? 0) - (union?.kind === "modRevision" ? union.value : 0));
    case CompareCompareTarget.VALUE: {
      // A comparison with the value of a missing key never holds, not even NOT_EQUAL.
      if (version === undefined) return false;
      const { value } = decode(KeyValue, readValue(mvcc, version, meter));
      return resultIs(compare, Buffer.compare(value, union?.kind === "value" ? union.value : EMPTY));
    }
    case CompareCompareTarget.LEASE: {
      const lease = version === undefined ? 0n : decode(KeyValue, readValue(mvcc, version, meter)).lease;
      return resultIs(compare, Number(lease - (union?.kind === "lease" ? union.value : 0n)));
    }
    default:
      return resultIs(compare, 0);
  }
}

/** An unknown comparison operator always holds, as in etcd. */
function resultIs({ result }: Compare, compared: number): boolean {
  switch (result) {
    case CompareCompareResult.EQUAL:
      return compared === 0;
    case CompareCompareResult.NOT_EQUAL:
      return compared !== 0;
    case CompareCompareResult.GREATER:
      return compared > 0;
    case CompareCompareResult.LESS:
      return compared < 0;
    default:
      return true;
  }
}
