/** Checks and writes the transactions of an import. */
import { isUtf8 } from "node:buffer";
import type { Compare } from "../../../../proto/generated/etcdserverpb.ts";
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { keyBytes } from "../../../client/key-range.ts";
import { RequestError } from "../../../client/request-error.ts";
import { commitUnchanged, isTooLarge, operationOf, type Write } from "../key-space/commit.ts";
import { isStillAt } from "../keys/revisions.ts";
import { quoted } from "../terminal/go-text.ts";
import { ABSENT, type Present } from "./import-plan.ts";

export interface Put {
  readonly key: string;
  readonly value: Uint8Array;
}

export interface GuardedPut extends Put {
  /** The key is written only if it still has this revision. 0: it does not exist. */
  readonly modRevision: number;
}

/** No key has this revision. */
const NEVER = -1;

/** Divides the writes into transactions that the cluster accepts, and changes nothing. Rejects if it would refuse a write. */
export function checkWrites(
  connection: Connection,
  writes: readonly Write[],
  signal: AbortSignal,
  guards: readonly Compare[] = [],
): Promise<(readonly Write[])[]> {
  return inHalves(writes, async (part) => {
    await rehearse(connection, part, signal, { guards });
    return part;
  });
}

/**
 * Sends the writes behind a condition that never holds. The cluster refuses this transaction for the same reasons as the real
 * one: permissions, size and space.
 */
export async function rehearse(
  connection: Connection,
  writes: readonly Write[],
  signal: AbortSignal,
  { guards }: { readonly guards: readonly Compare[] },
): Promise<void> {
  const compare = [...writes.map(({ key }) => isStillAt(key, NEVER)), ...guards];
  const request = { compare, success: writes.map(operationOf) };
  try {
    await connection.call(rpcs.KVTxn, request, { signal, isRepeatable: true });
  } catch (error) {
    throw error instanceof RequestError ? error.with({ mayBeApplied: false }) : error;
  }
}

/** Whether the cluster may accept some of the transaction's writes. */
export const isRefusedInPart = (error: unknown): error is RequestError =>
  error instanceof RequestError && (isTooLarge(error) || error.reason === "permissionDenied");

/** Halves a refused batch until it fits the limits, or until the error can name one key. */
async function inHalves<Item extends Write, Result>(
  writes: readonly Item[],
  attempt: (part: readonly Item[]) => Promise<Result>,
): Promise<Result[]> {
  try {
    return [await attempt(writes)];
  } catch (error) {
    if (!isRefusedInPart(error)) throw error;
    const half = writes.length >> 1;
    if (half === 0) {
      const key = quoted(keyBytes(writes[0]?.key ?? ""));
      throw new RequestError(error.code, `the key ${key} is refused: ${error.message}`);
    }
    const first = await inHalves(writes.slice(0, half), attempt);
    return [...first, ...(await inHalves(writes.slice(half), attempt))];
  }
}

/** `wanted` is the value in the file, if the file has the key. */
export function presentOf(pair: KeyValue | undefined, wanted: Uint8Array | undefined): Present {
  if (pair === undefined) return ABSENT;
  return {
    modRevision: pair.modRevision,
    isSame: wanted !== undefined && Buffer.compare(pair.value, wanted) === 0,
    isText: isUtf8(pair.value),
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
