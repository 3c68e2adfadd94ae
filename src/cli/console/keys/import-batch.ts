/** One transaction of an import. The page reads the file, and sends it in batches. */
import { decode } from "../../../../proto/codec.ts";
import { type Compare, PutRequest, RangeRequest, type TxnRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../connect/connection.ts";
import { keyBytes } from "../../../connect/key-range.ts";
import { RequestError } from "../../../connect/request-error.ts";
import { quoted } from "../../etcdctl/go-text.ts";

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

const MOD_REVISION = 2;
/** No key has this revision. */
const NEVER = -1;

/**
 * Returns what the cluster has for each key, and changes nothing. The transaction contains the puts behind a condition that
 * never holds, so the cluster refuses it for the same reasons as the real one: permissions, size and space.
 */
export async function checkPuts(connection: Connection, puts: readonly Put[], signal: AbortSignal): Promise<Present[]> {
  const guarded = puts.map((put) => ({ ...put, modRevision: NEVER }));
  return await inParts(guarded, async (part) => (await attempt(connection, part, signal)) ?? []);
}

/** Returns the keys that are not written, because another client has changed them. */
export async function writePuts(
  connection: Connection,
  puts: readonly GuardedPut[],
  signal: AbortSignal,
): Promise<string[]> {
  return await inParts(puts, async (part) => {
    const changed: string[] = [];
    for (let left = part; left.length > 0; ) {
      const present = await attempt(connection, left, signal);
      if (present === undefined) break;
      left = left.filter(({ key, modRevision }, at) => {
        const now = present[at] as Present;
        // A transaction that was repeated after a lost response finds its own values.
        if (now.modRevision !== modRevision && !now.isSame) changed.push(key);
        return now.modRevision === modRevision;
      });
    }
    return changed;
  });
}

/** Clients cannot ask for the limits of transactions. A batch that exceeds them is halved. */
async function inParts<Result>(
  puts: readonly GuardedPut[],
  run: (part: readonly GuardedPut[]) => Promise<Result[]>,
): Promise<Result[]> {
  try {
    return await run(puts);
  } catch (error) {
    if (!(error instanceof RequestError) || !dependsOnBatch(error)) throw error;
    const half = puts.length >> 1;
    if (half > 0) return [...(await inParts(puts.slice(0, half), run)), ...(await inParts(puts.slice(half), run))];
    throw new RequestError(error.code, `the key ${quoted(keyBytes(puts[0]?.key ?? ""))} is refused: ${error.message}`);
  }
}

const dependsOnBatch = ({ reason, message }: RequestError): boolean =>
  reason === "tooManyOps" ||
  reason === "requestTooLarge" ||
  reason === "permissionDenied" ||
  message.includes("message larger than max");

/** Returns undefined if the keys were written. */
async function attempt(
  connection: Connection,
  puts: readonly GuardedPut[],
  signal: AbortSignal,
): Promise<Present[] | undefined> {
  const compareOf = ({ key, modRevision }: GuardedPut): Compare => ({
    key,
    rangeEnd: "",
    result: 0,
    target: MOD_REVISION,
    targetUnion: { kind: "modRevision", value: modRevision },
  });
  const request: TxnRequest = {
    compare: puts.map(compareOf),
    success: puts.map(({ key, value }) => ({
      request: { kind: "requestPut", value: PutRequest.create({ key, value }) },
    })),
    failure: puts.map(({ key }) => ({ request: { kind: "requestRange", value: RangeRequest.create({ key }) } })),
  };
  const { succeeded, responses } = await connection.call(rpcs.KVTxn, request, { signal, isRepeatable: true });
  if (succeeded) return undefined;
  return puts.map(({ value }, at) => {
    const response = responses[at]?.response;
    const row = response?.kind === "responseRange" ? response.value.kvs[0] : undefined;
    if (row === undefined) return { modRevision: 0, isSame: false, hasLease: false };
    const pair = decode(KeyValue, row);
    return {
      modRevision: pair.modRevision,
      isSame: Buffer.compare(pair.value, value) === 0,
      hasLease: pair.lease !== 0n,
    };
  });
}
