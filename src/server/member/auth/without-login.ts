/** The outcome of commands whose callers have no valid login. These commands do not get into the log. */
import { ResponseHeader, type TxnRequest, TxnResponse } from "../../../../proto/generated/etcdserverpb.ts";
import type { Caller } from "../../../api/caller.ts";
import { type ApiError, errors } from "../../../api/errors.ts";
import type { Command } from "../../state/command.ts";

/**
 * Whether the log is closed to this command of a caller whose revision is older than the last change of permissions. A caller
 * without a user may append nothing. A signed token that is too old is refused only for keys.
 */
export function needsLogin({ revision }: Caller, { put, deleteRange, txn }: Command): boolean {
  return revision === 0 || (put ?? deleteRange ?? txn) !== undefined;
}

/** Returns the error that the state machine would give. */
export function refusalOf({ revision }: Caller, { authUserGet }: Command): ApiError {
  if (revision > 0) return errors.oldAuthRevision;
  // Users may read their own record, and this caller has the empty name.
  return authUserGet?.name === "" ? errors.userNotFound : errors.userEmpty;
}

/** A transaction that contains only transactions names no key, so it needs no permission. Returns undefined for all others. */
export function responseWithoutKeys({ compare, success, failure }: TxnRequest): TxnResponse | undefined {
  const responses = [];
  for (const { request } of [...success, ...failure]) {
    const value = request?.kind === "requestTxn" ? responseWithoutKeys(request.value) : undefined;
    if (value === undefined) return undefined;
    responses.push({ response: { kind: "responseTxn" as const, value } });
  }
  if (compare.length > 0) return undefined;
  const header = ResponseHeader.create();
  return TxnResponse.create({ header, succeeded: true, responses: responses.slice(0, success.length) });
}
