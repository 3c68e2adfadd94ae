/** One transaction of an import. The page reads the file, and sends it in batches. */
import { decode } from "../../../proto/codec.ts";
import { PutRequest, RangeRequest, type ResponseOp, type TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { quoted } from "../../cli/etcdctl/go-text.ts";
import { isStillAt } from "../../cli/etcdctl/revisions.ts";
import { commitUnchanged, isTooLarge } from "../../cli/key-space/commit.ts";
import type { Connection } from "../../client/connection.ts";
import { keyBytes } from "../../client/key-range.ts";
import { RequestError } from "../../client/request-error.ts";

export interface Put {
  readonly key: string;
  readonly value: Uint8Array;
}

export interface GuardedPut extends Put {
  /** The key is written only if it still has this revision. 0: it does not exist. */
  readonly modRevision: number;
}

export interface Present {
  readonly modRevision: number;
  readonly isSame: boolean;
  readonly hasLease: boolean;
}

/** No key has this revision. */
const NEVER = -1;

/**
 * Returns what the cluster has for each key, and changes nothing. The transaction contains the puts behind a condition that
 * never holds, so the cluster refuses it for the same reasons as the real one: permissions, size and space. A refused batch is
 * halved until it fits the limits, or until the error can name one key.
 */
export async function checkPuts(connection: Connection, puts: readonly Put[], signal: AbortSignal): Promise<Present[]> {
  const request: TxnRequest = {
    compare: puts.map(({ key }) => isStillAt(key, NEVER)),
    success: puts.map(({ key, value }) => ({
      request: { kind: "requestPut", value: PutRequest.create({ key, value }) },
    })),
    failure: puts.map(({ key }) => ({ request: { kind: "requestRange", value: RangeRequest.create({ key }) } })),
  };
  try {
    const { responses } = await connection.call(rpcs.KVTxn, request, { signal, isRepeatable: true });
    return puts.map((put, at) => presentOf(put, responses[at]));
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    if (!isTooLarge(error) && error.reason !== "permissionDenied") throw error.with({ mayBeApplied: false });
    const half = puts.length >> 1;
    if (half === 0) {
      const key = quoted(keyBytes(puts[0]?.key ?? ""));
      throw new RequestError(error.code, `the key ${key} is refused: ${error.message}`);
    }
    const first = await checkPuts(connection, puts.slice(0, half), signal);
    return [...first, ...(await checkPuts(connection, puts.slice(half), signal))];
  }
}

function presentOf({ value }: Put, answer: ResponseOp | undefined): Present {
  const row = answer?.response?.kind === "responseRange" ? answer.response.value.kvs[0] : undefined;
  if (row === undefined) return { modRevision: 0, isSame: false, hasLease: false };
  const pair = decode(KeyValue, row);
  return {
    modRevision: pair.modRevision,
    isSame: Buffer.compare(pair.value, value) === 0,
    hasLease: pair.lease !== 0n,
  };
}

/** Returns the keys that are not written, because another client has changed them. */
export async function writePuts(
  connection: Connection,
  puts: readonly GuardedPut[],
  signal: AbortSignal,
): Promise<string[]> {
  const writes = puts.map(({ key, value, modRevision }) => ({ key, value, seen: modRevision, lease: 0n }));
  const skipped: string[] = [];
  for await (const part of commitUnchanged(connection, writes, signal)) {
    if ("skipped" in part) skipped.push(...part.skipped);
  }
  return skipped;
}
