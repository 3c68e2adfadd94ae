/** The requests of the workloads of single calls, and the checks of their responses. */
import { decode, encode } from "../proto/codec.ts";
import * as pb from "../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../proto/generated/mvccpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { drawer, keyOf, problemOf, valueFor, writeKey, writeValue } from "./values.ts";

/** The state of one simulated client, which sends one request at a time. */
export interface Asker {
  /** The number of its next request, from 0 on. */
  asked: number;
  /** The key of the open request. */
  key: number;
  /** The highest revision in its responses. */
  revision: number;
}

export interface Question {
  readonly path: string;
  /** The message for this client. The next request of any client overwrites it. */
  readonly message: Buffer;
  /** Returns the error in the response, or undefined. */
  readonly check: (body: Buffer, asker: Asker) => string | undefined;
}

export type Ask = (asker: Asker) => Question;

export interface Shape {
  readonly kind: "put" | "range" | "mixed";
  readonly keys: number;
  readonly valueBytes: number;
  readonly serializable?: boolean;
}

/** The part of ranges in mixed calls, in percent. */
const MIXED_RANGES = 80;

/** `number` is that of the first value. Each value has its own number. */
export function questionsOf(shape: Shape, number: number): Ask {
  const draw = drawer(number + 1);
  switch (shape.kind) {
    case "put":
      return askPut(shape, number, draw);
    case "range":
      return askRange(shape, draw);
    case "mixed": {
      const put = askPut(shape, number, draw);
      const range = askRange(shape, draw);
      return (asker) => (draw(100) < MIXED_RANGES ? range(asker) : put(asker));
    }
  }
}

/** Puts each key once, in order. */
export function askEach(valueBytes: number): Ask {
  let next = 0;
  return askPut({ valueBytes, keys: 0 }, 0, () => next++);
}

type PutShape = Pick<Shape, "keys" | "valueBytes">;

function askPut({ keys, valueBytes }: PutShape, first: number, draw: (below: number) => number): Ask {
  const message = encode(pb.PutRequest, pb.PutRequest.create({ key: keyOf(0), value: valueFor(0, 0, valueBytes) }));
  const keyAt = message.indexOf(keyOf(0));
  const valueAt = message.length - valueBytes;
  let number = first;
  const question: Question = { path: rpcs.KVPut.path, message, check: checkPut };
  return (asker) => {
    asker.key = draw(keys);
    writeKey(message, keyAt, asker.key);
    writeValue(message, valueAt, valueBytes, asker.key, number++);
    return question;
  };
}

export function checkPut(body: Buffer, asker: Asker): string | undefined {
  return ascends(decode(pb.PutResponse, body).header, asker);
}

/** Checks the revision after a write: it must be above all revisions that this client has seen before. */
export function ascends(header: pb.ResponseHeader | undefined, asker: Asker): string | undefined {
  const revision = header?.revision ?? 0;
  const before = asker.revision;
  asker.revision = Math.max(before, revision);
  return revision > before ? undefined : `revision ${revision} of a write after one of ${before}`;
}

function askRange({ keys, valueBytes, serializable = false }: Shape, draw: (below: number) => number): Ask {
  const message = encode(pb.RangeRequest, pb.RangeRequest.create({ key: keyOf(0), serializable }));
  const keyAt = message.indexOf(keyOf(0));
  const check = (body: Buffer, asker: Asker): string | undefined => {
    const { header, kvs, count } = decode(pb.RangeResponse, body);
    const [bytes] = kvs;
    if (bytes === undefined || kvs.length !== 1 || count !== 1) return `${keyOf(asker.key)} is there ${count} times`;
    const { key, value, modRevision } = decode(mvccpb.KeyValue, bytes);
    if (key !== keyOf(asker.key)) return `${key} comes for ${keyOf(asker.key)}`;
    const revision = header?.revision ?? 0;
    if (revision < asker.revision) return `a read of revision ${revision} after one of ${asker.revision}`;
    if (modRevision < 1 || modRevision > revision) return `a key of revision ${modRevision} in a store of ${revision}`;
    asker.revision = revision;
    return problemOf(value, asker.key, valueBytes);
  };
  const question: Question = { path: rpcs.KVRange.path, message, check };
  return (asker) => {
    asker.key = draw(keys);
    writeKey(message, keyAt, asker.key);
    return question;
  };
}
