import {
  type DeleteRangeRequest,
  ResponseHeader,
  ResponseOp,
  type TxnRequest,
  TxnResponse,
} from "../../../proto/generated/etcdserverpb.ts";
import { AssertionError, must, unreachable } from "../../../raft/assert.ts";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { ApiError, errors } from "../../api/errors.ts";
import { KeyIntervals } from "../../api/key-intervals.ts";
import type { Sliced } from "../../platform/scheduling/meter.ts";
import type { AnswerBytes } from "./answer.ts";
import { type Effect, failed } from "./command.ts";
import { type Chosen, choose, findInChosen, type Operation } from "./compare.ts";
import { deleteRangeInChange, isWanted, type Keyspace, keyEffect, needsPrevious, putInChange } from "./kv.ts";
import type { Leases } from "./machine.ts";
import { rangeResponse } from "./range.ts";

/**
 * Applies a transaction in three steps:
 * 1. Choose the branches, by comparing with the state before the transaction.
 * 2. Check everything that could fail in these branches.
 * 3. Carry out the operations. This cannot fail, so a refused transaction has changed nothing.
 *
 * A transaction whose chosen branches contain no writes opens no change.
 */
export function* applyTxn(keyspace: Keyspace, request: TxnRequest, answer: AnswerBytes | undefined): Sliced<Effect> {
  const { mvcc, lessor, meter } = keyspace;
  const chosen = yield* choose(mvcc, request, mvcc.currentRevision, meter);
  mvcc.operations.ranges += chosen.comparisons;
  const checks = new Checks(mvcc, lessor);
  const error = checks.puts(chosen) ?? (checks.ranges > 0 ? checkRanges(mvcc, chosen) : undefined);
  if (error !== undefined) return failed(error);

  const progress = { path: chosen.path, entered: 0, changed: false };
  if (!checks.writes) {
    const response = answer && (yield* execute(keyspace, request, answer, progress));
    countReads(mvcc, chosen.comparisons + (answer ? checks.ranges : 0));
    return keyEffect(withRevision(response, mvcc.currentRevision), answer);
  }
  countReads(mvcc, chosen.comparisons);
  mvcc.beginChange();
  const response = yield* execute(keyspace, request, answer, progress);
  const { revision, events } = mvcc.endChange();
  return keyEffect(withRevision(response, revision), answer, events);
}

/** Counts the reads as a transaction if there were several. etcd counts the writes separately. */
export function countReads({ operations }: Mvcc, reads: number): void {
  if (reads > 1) operations.txns++;
}

/** Only the outermost header has a revision. Nested headers are present but empty, as in etcd. */
function withRevision(response: TxnResponse | undefined, revision: number): TxnResponse | undefined {
  return response && { ...response, header: ResponseHeader.create({ revision }) };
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
export class Checks {
  readonly #mvcc: Mvcc;
  readonly #leases: Leases;
  /** Few transactions delete keys, so only those create this and the map. */
  #deleted: KeyIntervals | undefined;
  readonly #deletes: DeleteRangeRequest[] = [];
  /** The number of deletes before the last put of a key, unless it is 0. */
  #deletesBefore: Map<string, number> | undefined;
  writes = false;
  ranges = 0;

  constructor(mvcc: Mvcc, leases: Leases) {
    this.#mvcc = mvcc;
    this.#leases = leases;
  }

  puts(chosen: Chosen): ApiError | undefined {
    return findInChosen(chosen, (op) => this.#check(op));
  }

  #check(op: Operation): ApiError | undefined {
    if (op.kind === "requestRange") {
      this.ranges++;
      return undefined;
    }
    this.writes = true;
    if (op.kind === "requestDeleteRange") {
      this.#deleted ??= new KeyIntervals();
      this.#deletesBefore ??= new Map();
      this.#deleted.add(op.value.key, op.value.rangeEnd);
      this.#deletes.push(op.value);
      return undefined;
    }
    const { key, lease } = op.value;
    if (needsPrevious(op.value)) {
      if (this.#mvcc.get(key, this.#mvcc.currentRevision) === undefined) return errors.keyNotFound;
      if (this.#isGone(key)) return errors.keyNotFound;
    }
    if (lease !== 0n && this.#leases.get(lease) === undefined) return errors.leaseNotFound;
    this.#deletesBefore?.set(key, this.#deletes.length);
    return undefined;
  }

  #isGone(key: string): boolean {
    if (!this.#deleted?.has(key)) return false;
    const before = this.#deletesBefore?.get(key);
    return before === undefined || this.#deletes.slice(before).some((request) => covers(request, key));
  }
}

/** Checks revisions against the state before the transaction. Only revision 0 means the latest. */
export function checkRanges(
  mvcc: Pick<Mvcc, "currentRevision" | "compactRevision">,
  chosen: Chosen,
): ApiError | undefined {
  return findInChosen(chosen, (op) => {
    if (op.kind !== "requestRange" || op.value.revision === 0) return undefined;
    if (op.value.revision > mvcc.currentRevision) return errors.futureRevision;
    return op.value.revision < mvcc.compactRevision ? errors.compacted : undefined;
  });
}

function covers({ key: from, rangeEnd }: DeleteRangeRequest, key: string): boolean {
  if (rangeEnd === "") return key === from;
  return from <= key && (rangeEnd === "\0" || key < rangeEnd);
}

interface Progress {
  readonly path: Chosen["path"];
  /** The transactions of the path that have begun. */
  entered: number;
  /**
   * Whether the change has written something. Maintained only while a response is built, because only its headers need
   * it.
   */
  changed: boolean;
}

function* execute(
  keyspace: Keyspace,
  txn: TxnRequest,
  answer: AnswerBytes | undefined,
  progress: Progress,
): Sliced<TxnResponse | undefined> {
  const { mvcc, meter } = keyspace;
  const responses: ResponseOp[] = [];
  const succeeded = must(progress.path[progress.entered++], "a transaction has no chosen branch");
  for (const { request } of succeeded ? txn.success : txn.failure) {
    if (meter.isSpent) yield;
    let response: ResponseOp["response"];
    switch (request?.kind) {
      case "requestRange": {
        if (!isWanted(answer)) break;
        const revision = mvcc.currentRevision + (progress.changed ? 1 : 0);
        const value = yield* rangeResponse(mvcc, request.value, revision, answer, meter);
        if (value instanceof ApiError) throw new AssertionError(`a checked range failed: ${value.message}`);
        response = value && { kind: "responseRange", value };
        break;
      }
      case "requestPut": {
        const value = putInChange(keyspace, request.value, answer);
        progress.changed = true;
        response = value && { kind: "responsePut", value };
        break;
      }
      case "requestDeleteRange": {
        const value = yield* deleteRangeInChange(keyspace, request.value, answer, progress.changed);
        if (value !== undefined && value.deleted > 0) progress.changed = true;
        response = value && { kind: "responseDeleteRange", value };
        break;
      }
      case "requestTxn": {
        meter.visited(0);
        const value = yield* execute(keyspace, request.value, answer, progress);
        response = value && { kind: "responseTxn", value };
        break;
      }
      case undefined:
        break;
      default:
        unreachable(request);
    }
    if (isWanted(answer)) responses.push(ResponseOp.create({ response }));
  }
  if (!isWanted(answer)) return undefined;
  return TxnResponse.create({ header: ResponseHeader.create(), succeeded, responses });
}
