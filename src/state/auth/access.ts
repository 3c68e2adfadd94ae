import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../../proto/generated/etcdserverpb.ts";
import { unreachable } from "../../../raft/assert.ts";

/**
 * Something that a request does and that needs a permission. A request is expanded into all of its accesses first, and
 * each is checked by the same function (AuthState.refusal).
 */
export type Access =
  /** `rangeEnd` has the meaning of the API: "" is the single key, "\0" has no upper bound. */
  | { readonly kind: "read" | "write"; readonly key: string; readonly rangeEnd: string }
  /** One key of a lease. The role root may use it even with a token that is older than the last change of permissions. */
  | { readonly kind: "readAttached" | "writeAttached"; readonly key: string }
  /** Allowed without a user, but not with a token that is invalid or too old. */
  | typeof AS_ANYONE
  | typeof AS_ANY_USER
  | typeof AS_ROOT
  /** Allowed to the role root, and to the user with this name. */
  | { readonly kind: "readUser"; readonly name: string }
  /** Allowed to the role root, and to users who have this role. */
  | { readonly kind: "readRole"; readonly name: string };

/** The part of the leases that permissions depend on. */
interface Leases {
  get(id: bigint): { readonly keys: Iterable<string> } | undefined;
}

export const AS_ANYONE = { kind: "anyone" } as const;
export const AS_ANY_USER = { kind: "anyUser" } as const;
export const AS_ROOT = { kind: "root" } as const;

export function rangeAccess({ key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">): Access {
  return { kind: "read", key, rangeEnd };
}

export function putAccesses(leases: Leases, { key, lease, prevKv }: PutRequest): Access[] {
  const accesses: Access[] = [{ kind: "write", key, rangeEnd: "" }];
  if (prevKv) accesses.push({ kind: "read", key, rangeEnd: "" });
  // A user who may not revoke the lease must not attach a key to it either.
  return lease === 0n ? accesses : accesses.concat(leaseAccesses(leases, "writeAttached", lease));
}

export function deleteRangeAccesses({ key, rangeEnd, prevKv }: DeleteRangeRequest): Access[] {
  const accesses: Access[] = [{ kind: "write", key, rangeEnd }];
  if (prevKv) accesses.push({ kind: "read", key, rangeEnd });
  return accesses;
}

/** Includes both branches, because the comparisons are evaluated only after the check, and all nested transactions. */
export function txnAccesses(leases: Leases, { compare, success, failure }: TxnRequest): Access[] {
  const accesses: Access[] = compare.map(rangeAccess);
  for (const branch of [success, failure]) {
    for (const op of branch) for (const access of opAccesses(leases, op)) accesses.push(access);
  }
  return accesses;
}

function opAccesses(leases: Leases, { request }: RequestOp): readonly Access[] {
  switch (request?.kind) {
    case "requestRange":
      return [rangeAccess(request.value)];
    case "requestPut":
      return putAccesses(leases, request.value);
    case "requestDeleteRange":
      return deleteRangeAccesses(request.value);
    case "requestTxn":
      return txnAccesses(leases, request.value);
    case undefined:
      return [];
    default:
      return unreachable(request);
  }
}

/** The keys that are attached to the lease. None if the lease does not exist. */
export function leaseAccesses(leases: Leases, kind: "readAttached" | "writeAttached", id: bigint): Access[] {
  return Array.from(leases.get(id)?.keys ?? [], (key) => ({ kind, key }));
}
