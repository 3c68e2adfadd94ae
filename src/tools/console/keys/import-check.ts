/** Compares a part of a file with the cluster, for the preview of an import. */
import { decode } from "../../../../proto/codec.ts";
import { RangeRequest, type RequestOp } from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { keyBytes } from "../../../client/key-range.ts";
import { RequestError } from "../../../client/request-error.ts";
import { checkWrites, isRefusedInPart, type Put, presentOf } from "../../cli/key-files/import-batch.ts";
import type { Present } from "../../cli/key-files/import-plan.ts";
import { quoted } from "../../cli/terminal/go-text.ts";
import { bytesOf } from "../../cli/terminal/text.ts";
import { changesOf, type ValueChanges } from "./value-changes.ts";

export interface CheckedPut extends Present {
  /** Undefined unless the key exists with another value. */
  readonly changes: ValueChanges | undefined;
}

/**
 * Returns what the cluster has for each key, and changes nothing. Rejects if the cluster would refuse a put that the import
 * needs. The user may lack the permission to write the other keys.
 */
export async function checkPuts(
  connection: Connection,
  puts: readonly (Put & { readonly wasLeased?: boolean })[],
  signal: AbortSignal,
  withLeased = false,
): Promise<CheckedPut[]> {
  const pairs = await readAll(connection, puts, signal);
  const checked = puts.map(({ value }, at): CheckedPut => {
    const pair = pairs[at];
    const present = presentOf(pair, value);
    const changes = pair === undefined || present.isSame ? undefined : changesOf(bytesOf(pair.value), bytesOf(value));
    return { ...present, changes };
  });
  const needed = puts.filter(({ wasLeased }, at) => {
    const { isSame, hasLease } = checked[at] as CheckedPut;
    return !isSame && (withLeased || !(wasLeased || hasLease));
  });
  const writes = needed.map(({ key, value }) => ({ key, value, seen: 0 }));
  if (writes.length > 0) await checkWrites(connection, writes, signal);
  return checked;
}

/** Halves a refused batch until it fits the limits, or until the error can name one key. */
async function readAll(
  connection: Connection,
  puts: readonly Put[],
  signal: AbortSignal,
): Promise<(KeyValue | undefined)[]> {
  const success = puts.map(
    ({ key }): RequestOp => ({ request: { kind: "requestRange", value: RangeRequest.create({ key }) } }),
  );
  try {
    const { responses } = await connection.call(rpcs.KVTxn, { success }, { signal, isRepeatable: true });
    return responses.map(({ response }) => {
      const row = response?.kind === "responseRange" ? response.value.kvs[0] : undefined;
      return row && decode(KeyValue, row);
    });
  } catch (error) {
    if (!isRefusedInPart(error)) throw error;
    const half = puts.length >> 1;
    if (half === 0) {
      throw new RequestError(
        error.code,
        `the key ${quoted(keyBytes(puts[0]?.key ?? ""))} is refused: ${error.message}`,
      );
    }
    const first = await readAll(connection, puts.slice(0, half), signal);
    return [...first, ...(await readAll(connection, puts.slice(half), signal))];
  }
}
