import {
  type DeleteRangeRequest,
  ResponseHeader,
  ResponseOp,
  type TxnRequest,
  TxnResponse,
} from "../../proto/generated/etcdserverpb.ts";
import { AssertionError, must, unreachable } from "../../raft/assert.ts";
import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import { ApiError, errors } from "../api/errors.ts";
import { KeyIntervals } from "../api/key-intervals.ts";
import type { AnswerBytes } from "./answer.ts";
import { type Effect, failed } from "./command.ts";
import { type Chosen, choose } from "./compare.ts";
import { deleteRangeInChange, isWanted, type Keyspace, keyEffect, needsPrevious, putInChange } from "./kv.ts";
import type { Leases } from "./machine.ts";
import { rangeResponse } from "./range.ts";
import type { Sliced } from "./slices.ts";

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
  const error = checks.puts(chosen) ?? checkRanges(mvcc, chosen);
  if (error !== undefined) return failed(error);

  if (!checks.writes) {
    const response = answer && (yield* execute(keyspace, chosen, answer, { changed: false }));
    countReads(mvcc, chosen.comparisons + (answer ? checks.ranges : 0));
    return keyEffect(withRevision(response, mvcc.currentRevision), answer);
  }
  countReads(mvcc, chosen.comparisons);
  mvcc.beginChange();
  const response = yield* execute(keyspace, chosen, answer, { changed: false });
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
  readonly #deleted = new KeyIntervals();
  readonly #deletes: DeleteRangeRequest[] = [];
  /** The number of deletes before the last put of a key. */
  readonly #deletesBefore = new Map<string, number>();
  writes = false;
  ranges = 0;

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
          this.ranges++;
          break;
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
export function checkRanges(
  mvcc: Pick<Mvcc, "currentRevision" | "compactRevision">,
  { ops, inner }: Chosen,
): ApiError | undefined {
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

function* execute(
  keyspace: Keyspace,
  chosen: Chosen,
  answer: AnswerBytes | undefined,
  progress: Progress,
): Sliced<TxnResponse | undefined> {
  const { mvcc, meter } = keyspace;
  const responses: ResponseOp[] = [];
  let nested = 0;
  for (const { request } of chosen.ops) {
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
        const inner = must(chosen.inner[nested++], "an inner transaction has no chosen branch");
        const value = yield* execute(keyspace, inner, answer, progress);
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
  return TxnResponse.create({ header: ResponseHeader.create(), succeeded: chosen.succeeded, responses });
}
