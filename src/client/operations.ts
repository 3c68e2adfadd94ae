import * as pb from "../../proto/generated/etcdserverpb.ts";
import type { KeyContext } from "./key-context.ts";
import type { Key, KeyRange } from "./key-range.ts";
import { checkNoOptions, checkOptions, type OptionNames } from "./known-options.ts";
import { type Pair, pairOf } from "./pair.ts";

export interface PutOptions {
  /** The cluster deletes the key after this time, unless the key is written again. Not together with `lease` or `keepLease`. */
  readonly ttlSeconds?: number;
  /** The key expires with this lease. By default, a put detaches the key from its previous lease. */
  readonly lease?: bigint;
  /** The key keeps its lease. The put fails if the key does not exist. */
  readonly keepLease?: boolean;
  /** Also return the pair that was there before. */
  readonly withPrevious?: boolean;
}

export const PUT_OPTIONS: OptionNames<PutOptions> = {
  ttlSeconds: true,
  lease: true,
  keepLease: true,
  withPrevious: true,
};

export interface DeleteOptions {
  /** Also return the pairs that were deleted. */
  readonly withPrevious?: boolean;
}

export const DELETE_OPTIONS: OptionNames<DeleteOptions> = { withPrevious: true };

export interface PutResult<Value> {
  readonly revision: number;
  /** With `withPrevious`, if the key was there. */
  readonly previous?: Pair<Value>;
}

export interface DeleteResult<Value> {
  readonly revision: number;
  readonly deleted: number;
  /** Empty without `withPrevious`. */
  readonly previous: readonly Pair<Value>[];
}

/** An operation of a transaction. */
export type Operation<Value> = PutOperation<Value> | GetOperation | ListOperation | DeleteOperation;

export interface PutOperation<Value> {
  readonly kind: "put";
  readonly key: Key;
  readonly value: Value;
  readonly options: PutOptions;
}

export interface GetOperation {
  readonly kind: "get";
  readonly key: Key;
}

export interface ListOperation {
  readonly kind: "list";
  readonly range: KeyRange;
  readonly limit: number;
}

export interface DeleteOperation {
  readonly kind: "delete";
  readonly range: Key | KeyRange;
  readonly options: DeleteOptions;
}

/** What an operation of a transaction returns. */
export type ResultOf<Value, Done> = Done extends { readonly kind: "put" }
  ? PutResult<Value>
  : Done extends { readonly kind: "get" }
    ? Pair<Value> | undefined
    : Done extends { readonly kind: "list" }
      ? readonly Pair<Value>[]
      : DeleteResult<Value>;

/** An operation for a transaction, which writes a key. */
export function put<Value>(key: Key, value: Value, options: PutOptions = {}): PutOperation<Value> {
  checkOptions("the operation put()", options, PUT_OPTIONS);
  return { kind: "put", key, value, options };
}

/** An operation for a transaction, which reads a key. */
export function get(key: Key): GetOperation;
export function get(key: Key, surplus?: unknown): GetOperation {
  checkNoOptions("the operation get()", surplus);
  return { kind: "get", key };
}

/** An operation for a transaction, which reads the pairs of a range. It returns at most `limit` pairs. */
export function list(range: KeyRange, options: { readonly limit?: number } = {}): ListOperation {
  checkOptions("the operation list()", options, { limit: true });
  return { kind: "list", range, limit: options.limit ?? 0 };
}

/** An operation for a transaction, which deletes a key or all keys of a range. */
export function remove(range: Key | KeyRange, options: DeleteOptions = {}): DeleteOperation {
  checkOptions("the operation remove()", options, DELETE_OPTIONS);
  return { kind: "delete", range, options };
}

export function putRequest<Value>(
  { key, value, options }: Omit<PutOperation<Value>, "kind">,
  context: KeyContext<Value>,
): Partial<pb.PutRequest> {
  const { lease = 0n, keepLease = false, withPrevious = false } = options;
  const encoded = context.codec.encode(value);
  return {
    key: context.prefix.key(key),
    // A put that expires is sent after the grant of its lease. The caller may reuse its bytes meanwhile.
    value: options.ttlSeconds === undefined ? encoded : Buffer.from(encoded),
    lease,
    ignoreLease: keepLease,
    prevKv: withPrevious,
  };
}

export function deleteRequest<Value>(
  { range, options }: Omit<DeleteOperation, "kind">,
  context: KeyContext<Value>,
): Partial<pb.DeleteRangeRequest> {
  return { ...context.prefix.namedRange(range, "delete"), prevKv: options.withPrevious ?? false };
}

export function putResult<Value>({ header, prevKv }: pb.PutResponse, context: KeyContext<Value>): PutResult<Value> {
  const revision = header?.revision ?? 0;
  return prevKv.length === 0 ? { revision } : { revision, previous: pairOf(prevKv, context) };
}

export function deleteResult<Value>(
  { header, deleted, prevKvs }: pb.DeleteRangeResponse,
  context: KeyContext<Value>,
): DeleteResult<Value> {
  return { revision: header?.revision ?? 0, deleted, previous: prevKvs.map((encoded) => pairOf(encoded, context)) };
}

/** `lease`: the new lease of a put that expires. */
export function requestOf<Value>(
  operation: Operation<Value>,
  context: KeyContext<Value>,
  lease?: bigint,
): pb.RequestOp {
  switch (operation.kind) {
    case "put": {
      const request = { ...putRequest(operation, context), ...(lease !== undefined && { lease }) };
      return { request: { kind: "requestPut", value: pb.PutRequest.create(request) } };
    }
    case "get":
      return {
        request: { kind: "requestRange", value: pb.RangeRequest.create({ key: context.prefix.key(operation.key) }) },
      };
    case "list": {
      const { range, limit } = operation;
      return {
        request: { kind: "requestRange", value: pb.RangeRequest.create({ ...context.prefix.range(range), limit }) },
      };
    }
    case "delete":
      return {
        request: { kind: "requestDeleteRange", value: pb.DeleteRangeRequest.create(deleteRequest(operation, context)) },
      };
  }
}

/** `revision`: that of the transaction. Members leave it out of the responses of its operations. */
export function resultOf<Value>(
  operation: Operation<Value>,
  { response }: pb.ResponseOp,
  revision: number,
  context: KeyContext<Value>,
): ResultOf<Value, Operation<Value>> {
  switch (response?.kind) {
    case "responsePut":
      return { ...putResult(response.value, context), revision };
    case "responseDeleteRange":
      return { ...deleteResult(response.value, context), revision };
    case "responseRange": {
      const pairs = response.value.kvs.map((encoded) => pairOf(encoded, context));
      return operation.kind === "get" ? pairs[0] : pairs;
    }
    default:
      throw new Error(`the response has no result for the operation ${operation.kind}`);
  }
}
