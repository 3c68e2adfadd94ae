import { decode, EMPTY } from "../../proto/codec.ts";
import {
  type Compare,
  CompareCompareResult,
  CompareCompareTarget,
  type DeleteRangeRequest,
  type RangeRequest,
  type RequestOp,
  ResponseHeader,
  ResponseOp,
  type TxnRequest,
  TxnResponse,
} from "../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { AssertionError, must, unreachable } from "../../raft/assert.ts";
import type { KeyVersion, Mvcc } from "../../storage/mvcc/mvcc.ts";
import { ApiError, errors } from "../api/errors.ts";
import { KeyIntervals } from "../api/key-intervals.ts";
import type { AnswerBytes } from "./answer.ts";
import { type Effect, failed } from "./command.ts";
import { deleteRangeInChange, isWanted, type Keyspace, keyEffect, needsPrevious, putInChange } from "./kv.ts";
import type { Leases } from "./machine.ts";
import { type RangeResult, rangeResponse, rangeVersions } from "./range.ts";

/**
 * Applies a transaction in three steps:
 * 1. Choose the branches, by comparing with the state before the transaction.
 * 2. Check everything that could fail in these branches.
 * 3. Carry out the operations. This cannot fail, so a refused transaction has changed nothing.
 *
 * A transaction whose chosen branches contain no writes opens no change.
 */
export function applyTxn(keyspace: Keyspace, request: TxnRequest, answer: AnswerBytes | undefined): Effect {
  const { mvcc } = keyspace;
  const { ranges } = mvcc.operations;
  const chosen = choose(mvcc, request);
  const checks = new Checks(mvcc, keyspace.lessor);
  const error = checks.puts(chosen) ?? checkRanges(mvcc, chosen);
  if (error !== undefined) return failed(error);

  if (!checks.writes) {
    const response = answer && execute(keyspace, chosen, answer, { changed: false });
    countReads(mvcc, ranges);
    return keyEffect(withRevision(response, mvcc.currentRevision), answer);
  }
  countReads(mvcc, ranges);
  mvcc.beginChange();
  const response = execute(keyspace, chosen, answer, { changed: false });
  const { revision, events } = mvcc.endChange();
  return keyEffect(withRevision(response, revision), answer, events);
}

/** Whether a range in the transaction, on any level, reads at a certain revision. */
export function readsAtRevision({ success, failure }: TxnRequest): boolean {
  const does = ({ request }: RequestOp): boolean =>
    request?.kind === "requestTxn"
      ? readsAtRevision(request.value)
      : request?.kind === "requestRange" && request.value.revision !== 0;
  return success.some(does) || failure.some(does);
}

/**
 * Returns the error if the transaction would now be refused because of the revision of a range. Such a transaction must not
 * get into the log if it writes: members of etcd that did not receive it from the client skip its ranges, and carry out
 * its writes.
 */
export function refusalOfRanges(mvcc: Mvcc, leases: Leases, request: TxnRequest): ApiError | undefined {
  const rangesBefore = mvcc.operations.ranges;
  const chosen = choose(mvcc, request);
  mvcc.operations.ranges = rangesBefore;
  // The state machine reports this error, which comes first.
  if (new Checks(mvcc, leases).puts(chosen) !== undefined) return undefined;
  return checkRanges(mvcc, chosen);
}

/** The selected pairs of a transaction that consists of ranges. No value has been read yet. */
export interface ReadTxn {
  readonly kind: "reads";
  readonly succeeded: boolean;
  readonly ranges: readonly { readonly request: RangeRequest; readonly result: RangeResult }[];
  readonly revision: number;
}

export function isReadTxn({ success, failure }: TxnRequest): boolean {
  const isRange = ({ request }: RequestOp): boolean => request?.kind === "requestRange";
  return success.every(isRange) && failure.every(isRange);
}

/** Plans a transaction for which isReadTxn is true. Such a transaction does not go through the log. */
export function planReadTxn(
  mvcc: Mvcc,
  request: TxnRequest,
): ReadTxn | { readonly kind: "error"; readonly error: ApiError } {
  const rangesBefore = mvcc.operations.ranges;
  const chosen = choose(mvcc, request);
  const error = checkRanges(mvcc, chosen);
  if (error !== undefined) return { kind: "error", error };
  const ranges: { request: RangeRequest; result: RangeResult }[] = [];
  for (const { request: op } of chosen.ops) {
    if (op?.kind !== "requestRange") throw new AssertionError("a transaction that writes is planned as one that reads");
    const outcome = rangeVersions(mvcc, op.value);
    if (outcome.kind === "error") throw new AssertionError(`a checked range failed: ${outcome.error.message}`);
    ranges.push({ request: op.value, result: outcome });
  }
  countReads(mvcc, rangesBefore);
  return { kind: "reads", succeeded: chosen.succeeded, ranges, revision: mvcc.currentRevision };
}

/** Counts the reads since `rangesBefore` as a transaction if there were several. etcd counts the writes separately. */
function countReads({ operations }: Mvcc, rangesBefore: number): void {
  if (operations.ranges > rangesBefore + 1) operations.txns++;
}

/** Only the outermost header has a revision. Nested headers are present but empty, as in etcd. */
function withRevision(response: TxnResponse | undefined, revision: number): TxnResponse | undefined {
  return response && { ...response, header: ResponseHeader.create({ revision }) };
}

/** A transaction with its chosen branch, and with those of the transactions inside that branch. */
interface Chosen {
  readonly succeeded: boolean;
  readonly ops: readonly RequestOp[];
  /** One for each requestTxn operation, in order. */
  readonly inner: readonly Chosen[];
}

function choose(mvcc: Mvcc, request: TxnRequest): Chosen {
  const succeeded = request.compare.every((compare) => holds(mvcc, compare));
  const ops = succeeded ? request.success : request.failure;
  const inner: Chosen[] = [];
  for (const { request: op } of ops) {
    if (op?.kind === "requestTxn") inner.push(choose(mvcc, op.value));
  }
  return { succeeded, ops, inner };
}

/**
 * A comparison holds if it holds for every key in the range. An empty range compares like one key whose numbers are all
 * 0.
 */
function holds(mvcc: Mvcc, compare: Compare): boolean {
  let found = false;
  let all = true;
  mvcc.operations.ranges++;
  mvcc.visit(compare.key, compare.rangeEnd, mvcc.currentRevision, (version) => {
    found = true;
    all = holdsFor(mvcc, compare, version);
    return all;
  });
  return found ? all : holdsFor(mvcc, compare, undefined);
}

/** `version` is undefined for a missing key. */
function holdsFor(mvcc: Mvcc, compare: Compare, version: KeyVersion | undefined): boolean {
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
      const { value } = decode(KeyValue, mvcc.value(version));
      return resultIs(compare, Buffer.compare(value, union?.kind === "value" ? union.value : EMPTY));
    }
    case CompareCompareTarget.LEASE: {
      const lease = version === undefined ? 0n : decode(KeyValue, mvcc.value(version)).lease;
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

/**
 * Checks the puts in the chosen branches, then the ranges, in etcd's order.
 *
 * A put that keeps the value or lease of its key must find the key twice: in the state before the transaction, and when
 * the put is carried out. etcd checks only the first. If the same transaction deletes the key before the put, for
 * example with `del --from-key`, every member of an etcd cluster crashes. A request can also delete the key in one
 * inner transaction and put it in a later one. Entries of the log may contain further puts of the key in between, so
 * the check takes them into account.
 */
class Checks {
  readonly #mvcc: Mvcc;
  readonly #leases: Leases;
  readonly #deleted = new KeyIntervals();
  readonly #deletes: DeleteRangeRequest[] = [];
  /** The number of deletes before the last put of a key. */
  readonly #deletesBefore = new Map<string, number>();
  writes = false;

  constructor(mvcc: Mvcc, leases: Leases) {
    this.#mvcc = mvcc;
    this.#leases = leases;
  }

  puts({ ops, inner }: Chosen): ApiError | undefined {
    const mvcc = this.#mvcc;
    let nested = 0;
    for (const { request } of ops) {
      switch (request?.kind) {
        case "requestTxn": {
          const error = this.puts(must(inner[nested++], "an inner transaction has no chosen branch"));
          if (error !== undefined) return error;
          break;
        }
        case "requestDeleteRange": {
          this.writes = true;
          this.#deleted.add(request.value.key, request.value.rangeEnd);
          this.#deletes.push(request.value);
          break;
        }
        case "requestPut": {
          this.writes = true;
          const { key, lease } = request.value;
          if (needsPrevious(request.value)) {
            if (mvcc.get(key, mvcc.currentRevision) === undefined) return errors.keyNotFound;
            if (this.#isGone(key)) return errors.keyNotFound;
          }
          if (lease !== 0n && this.#leases.get(lease) === undefined) return errors.leaseNotFound;
          this.#deletesBefore.set(key, this.#deletes.length);
          break;
        }
        case "requestRange":
        case undefined:
          break;
        default:
          unreachable(request);
      }
    }
    return undefined;
  }

  #isGone(key: string): boolean {
    if (!this.#deleted.has(key)) return false;
    const before = this.#deletesBefore.get(key);
    return before === undefined || this.#deletes.slice(before).some((request) => covers(request, key));
  }
}

/** Checks revisions against the state before the transaction. Only revision 0 means the latest. */
function checkRanges(mvcc: Mvcc, { ops, inner }: Chosen): ApiError | undefined {
  let nested = 0;
  for (const { request } of ops) {
    if (request?.kind === "requestTxn") {
      const error = checkRanges(mvcc, must(inner[nested++], "an inner transaction has no chosen branch"));
      if (error !== undefined) return error;
    } else if (request?.kind === "requestRange" && request.value.revision !== 0) {
      if (request.value.revision > mvcc.currentRevision) return errors.futureRevision;
      if (request.value.revision < mvcc.compactRevision) return errors.compacted;
    }
  }
  return undefined;
}

function covers({ key: from, rangeEnd }: DeleteRangeRequest, key: string): boolean {
  if (rangeEnd === "") return key === from;
  return from <= key && (rangeEnd === "\0" || key < rangeEnd);
}

interface Progress {
  /**
   * Whether the change has written something. Maintained only while a response is built, because only its headers need
   * it.
   */
  changed: boolean;
}

function execute(
  keyspace: Keyspace,
  chosen: Chosen,
  answer: AnswerBytes | undefined,
  progress: Progress,
): TxnResponse | undefined {
  const responses: ResponseOp[] = [];
  let nested = 0;
  for (const op of chosen.ops) {
    const inner = op.request?.kind === "requestTxn" ? chosen.inner[nested++] : undefined;
    const response = executeOp(keyspace, op, inner, answer, progress);
    if (isWanted(answer)) responses.push(ResponseOp.create({ response }));
  }
  if (!isWanted(answer)) return undefined;
  return TxnResponse.create({ header: ResponseHeader.create(), succeeded: chosen.succeeded, responses });
}

function executeOp(
  keyspace: Keyspace,
  { request }: RequestOp,
  inner: Chosen | undefined,
  answer: AnswerBytes | undefined,
  progress: Progress,
): ResponseOp["response"] {
  const { mvcc } = keyspace;
  switch (request?.kind) {
    case "requestRange": {
      if (!isWanted(answer)) return undefined;
      const value = rangeResponse(mvcc, request.value, mvcc.currentRevision + (progress.changed ? 1 : 0), answer);
      if (value instanceof ApiError) throw new AssertionError(`a checked range failed: ${value.message}`);
      return value && { kind: "responseRange", value };
    }
    case "requestPut": {
      const value = putInChange(keyspace, request.value, answer);
      progress.changed = true;
      return value && { kind: "responsePut", value };
    }
    case "requestDeleteRange": {
      const value = deleteRangeInChange(keyspace, request.value, answer, progress.changed);
      if (value !== undefined && value.deleted > 0) progress.changed = true;
      return value && { kind: "responseDeleteRange", value };
    }
    case "requestTxn": {
      const value = execute(keyspace, must(inner, "an inner transaction has no chosen branch"), answer, progress);
      return value && { kind: "responseTxn", value };
    }
    case undefined:
      return undefined;
    default:
      return unreachable(request);
  }
}
