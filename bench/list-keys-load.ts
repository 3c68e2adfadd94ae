/**
 * One client that lists all keys repeatedly without their values, and others that read one key each at fixed times, however
 * long the responses take. Their delay is part of the result.
 */
import { decode, encode } from "../proto/codec.ts";
import * as pb from "../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../proto/generated/mvccpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { type Connection, OK, type Receiver } from "./connection.ts";
import { AFTER_FAILURE_MS, inTime, type Load, MAX_FAULTS } from "./load.ts";
import { Meter, nowUs } from "./meter.ts";
import { questionsOf } from "./questions.ts";
import { startTimedCalls } from "./timed-calls.ts";
import { KEYS_END, keyOf } from "./values.ts";

export interface Objects {
  readonly keys: number;
  readonly valueBytes: number;
}

export function startListKeys(lister: Connection, other: Connection, { keys, valueBytes }: Objects): Load {
  const meter = new Meter();
  const request = encode(
    pb.RangeRequest,
    pb.RangeRequest.create({ key: keyOf(0), rangeEnd: KEYS_END, keysOnly: true }),
  );
  let isStopped = false;
  let open = 0;
  /** The length of a response that was checked completely. Nothing is written, so all lists have the same. */
  let rightLength: number | undefined;
  let startedUs = 0;

  const list = (atUs: number): void => {
    if (isStopped || meter.faultCount >= MAX_FAULTS || lister.failure !== undefined) return;
    startedUs = atUs;
    open++;
    lister.unary(rpcs.KVRange.path, request, receiver);
  };
  const receiver: Receiver = {
    message(bytes, start, end) {
      const length = end - start;
      if (rightLength === undefined) {
        const problem = problemOfList(decode(pb.RangeResponse, bytes.subarray(start, end)), keys);
        if (problem === undefined) rightLength = length;
        else meter.problem(problem);
      } else if (length !== rightLength) {
        meter.problem(`the keys came in ${length} bytes, and before in ${rightLength}`);
      }
    },
    ended(status, detail, atUs) {
      open--;
      if (status !== OK) {
        meter.failed(status, detail);
        setTimeout(() => list(nowUs()), AFTER_FAILURE_MS);
        return;
      }
      meter.latency.record(atUs - startedUs);
      list(atUs);
    },
  };

  const others = startTimedCalls(other, questionsOf({ kind: "range", keys, valueBytes }, 0), meter);
  list(nowUs());

  return {
    meter,
    async stop() {
      isStopped = true;
      others.stop();
      if (!(await inTime(() => open + others.open === 0))) meter.failed("no answer in time", "");
    },
  };
}

function problemOfList({ kvs, count, more }: pb.RangeResponse, keys: number): string | undefined {
  if (kvs.length !== keys || count !== keys || more) {
    return `${kvs.length} of ${keys} keys came (count ${count}, ${more ? "more" : "no more"})`;
  }
  for (const [i, bytes] of kvs.entries()) {
    const { key, value } = decode(mvccpb.KeyValue, bytes);
    if (key !== keyOf(i)) return `${key} comes where ${keyOf(i)} should`;
    if (value.length > 0) return `${key} comes with a value of ${value.length} bytes, and only the key was asked for`;
  }
  return undefined;
}
