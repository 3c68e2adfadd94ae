/** Requests that many tests send. */
import {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  type RequestOp,
  TxnRequest,
} from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient, ServiceError } from "./client.ts";

export const PATIENCE = { timeoutMs: 60_000 };
export const ALL_KEYS = { key: "\0", rangeEnd: "\0" };

export const putOp = (key: string, init: Partial<PutRequest> = {}): RequestOp => ({
  request: { kind: "requestPut", value: PutRequest.create({ key, ...init }) },
});

export const rangeOp = (key: string, serializable = false): RequestOp => ({
  request: { kind: "requestRange", value: RangeRequest.create({ key, serializable }) },
});

export const deleteOp = (key: string, rangeEnd = ""): RequestOp => ({
  request: { kind: "requestDeleteRange", value: DeleteRangeRequest.create({ key, rangeEnd }) },
});

export const txnOp = (success: readonly RequestOp[]): RequestOp => ({
  request: { kind: "requestTxn", value: TxnRequest.create({ success }) },
});

/** Returns "OK", or the code and the text of the error. */
export const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "OK",
    ({ code, details }: ServiceError) => `${code} ${details}`,
  );

export async function memberIdOf(client: ApiClient): Promise<bigint> {
  return (await client.status()).header?.memberId ?? 0n;
}

/** Compacts up to the current revision. */
export async function compactAll(client: ApiClient, physical = true): Promise<void> {
  const { revision = 0 } = (await client.range({ key: "\0" }, PATIENCE.timeoutMs)).header ?? {};
  await client.unary(rpcs.KVCompact, { revision, physical }, PATIENCE);
}

/** Creates root and the other users, who have no roles, and enables authentication. */
export async function enableAuth(
  client: ApiClient,
  password = "secret",
  others: readonly string[] = [],
): Promise<void> {
  for (const name of ["root", ...others]) await client.unary(rpcs.AuthUserAdd, { name, password }, PATIENCE);
  await client.unary(rpcs.AuthUserGrantRole, { user: "root", role: "root" });
  await client.unary(rpcs.AuthAuthEnable, {});
}
