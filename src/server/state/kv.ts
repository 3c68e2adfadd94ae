import { decode } from "../../../proto/codec.ts";
import {
  type DeleteRangeRequest,
  DeleteRangeResponse,
  type PutRequest,
  PutResponse,
  ResponseHeader,
} from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import type { KeyVersion } from "../../../storage/mvcc/mvcc.ts";
import { errors } from "../../api/errors.ts";
import type { Sliced } from "../../platform/scheduling/meter.ts";
import { type AnswerBytes, answerTooLarge } from "./answer.ts";
import { type Effect, failed, NO_EVENTS, NO_LEASES, NO_RESULT, type State } from "./command.ts";
import { readValue, visitSlice } from "./slices.ts";

/** The state that commands on keys read and change: the keys, and the leases that they are attached to. */
export type Keyspace = Pick<State, "mvcc" | "lessor" | "meter">;

/**
 * The effect of a command on keys. `response` is undefined if there is no `answer` because no client waits, or if the
 * response grew too large. The effect on the state is the same in all cases.
 */
export function keyEffect(response: unknown, answer: AnswerBytes | undefined, events = NO_EVENTS): Effect {
  if (answer?.isTooLarge)
    return { result: { kind: "error", error: answerTooLarge(answer.limitBytes) }, events, leases: NO_LEASES };
  return { result: response === undefined ? NO_RESULT : { kind: "response", response }, events, leases: NO_LEASES };
}

export function applyPut(keyspace: Keyspace, request: PutRequest, answer: AnswerBytes | undefined): Effect {
  const { mvcc, lessor } = keyspace;
  if (request.lease !== 0n && lessor.get(request.lease) === undefined) return failed(errors.leaseNotFound);
  if (needsPrevious(request) && mvcc.get(request.key, mvcc.currentRevision) === undefined) {
    return failed(errors.keyNotFound);
  }
  mvcc.beginChange();
  const response = putInChange(keyspace, request, answer);
  return keyEffect(response, answer, mvcc.endChange().events);
}

export function* applyDeleteRange(
  keyspace: Keyspace,
  request: DeleteRangeRequest,
  answer: AnswerBytes | undefined,
): Sliced<Effect> {
  keyspace.mvcc.beginChange();
  const response = yield* deleteRangeInChange(keyspace, request, answer, false);
  return keyEffect(response, answer, keyspace.mvcc.endChange().events);
}

/** Whether a client waits for the response and the response is not too large yet. */
export function isWanted(answer: AnswerBytes | undefined): answer is AnswerBytes {
  return answer !== undefined && !answer.isTooLarge;
}

/** Whether the put keeps the value or the lease of the pair. Such a put fails if the key does not exist. */
export function needsPrevious(request: PutRequest): boolean {
  return request.ignoreValue || request.ignoreLease;
}

/** The caller has checked that the lease exists, and that the key exists if the put needs it. */
export function putInChange(
  keyspace: Keyspace,
  request: PutRequest,
  answer: AnswerBytes | undefined,
): PutResponse | undefined {
  const { mvcc, lessor, meter } = keyspace;
  const { key } = request;
  let { value, lease } = request;
  let prevKv: Uint8Array | undefined;
  if (needsPrevious(request) || (request.prevKv && isWanted(answer))) {
    mvcc.operations.ranges++;
    const before = mvcc.get(key, mvcc.currentRevision + 1);
    if (before !== undefined) {
      prevKv = readValue(mvcc, before, meter);
      if (needsPrevious(request)) {
        const previous = decode(KeyValue, prevKv);
        if (request.ignoreValue) value = previous.value;
        if (request.ignoreLease) lease = previous.lease;
      }
    }
  }
  mvcc.put(key, value, lease);
  lessor.attach(key, lease);
  meter.changed(key.length + value.length);
  if (!isWanted(answer)) return undefined;
  if (request.prevKv && prevKv !== undefined && !answer.addPair(prevKv)) return undefined;
  const header = ResponseHeader.create({ revision: mvcc.currentRevision + 1 });
  return PutResponse.create({ header, ...(request.prevKv && prevKv !== undefined ? { prevKv } : {}) });
}

/** `changed`: whether the open change has already written something. The revision in the header depends on it. */
export function* deleteRangeInChange(
  { mvcc, lessor, meter }: Keyspace,
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
  answer: AnswerBytes | undefined,
  changed: boolean,
): Sliced<DeleteRangeResponse | undefined> {
  const prevKvs: Uint8Array[] = [];
  if (prevKv && isWanted(answer)) mvcc.operations.ranges++;
  const beforeDelete = (version: KeyVersion): boolean => {
    meter.changed(version.key.length);
    if (!prevKv || !isWanted(answer)) return true;
    const kv = readValue(mvcc, version, meter);
    if (answer.addPair(kv)) prevKvs.push(kv);
    return true;
  };
  let deleted = 0;
  for (let from = key; ; ) {
    const next = visitSlice(mvcc, from, rangeEnd, mvcc.currentRevision + 1, meter, beforeDelete);
    // As an end, "\0" would mean all keys. Only the empty key is below it.
    const keys = mvcc.deleteRange(from, next === "\0" ? "" : (next ?? rangeEnd));
    for (const each of keys) lessor.detach(each);
    deleted += keys.length;
    if (next === undefined) break;
    from = next;
    // All slices count as one operation.
    mvcc.operations.deletes--;
    yield;
  }
  if (!isWanted(answer)) return undefined;
  const revision = mvcc.currentRevision + (changed || deleted > 0 ? 1 : 0);
  return DeleteRangeResponse.create({ header: ResponseHeader.create({ revision }), deleted, prevKvs });
}
