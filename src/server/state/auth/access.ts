import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { unreachable } from "../../../../raft/assert.ts";
import type { KeySeeker } from "../sorted-keys.ts";

/**
 * Something that a request does and that needs a permission. A request is expanded into all of its accesses first, and
 * each is checked by the same function (AuthState.refusal).
 */
export type Access =
  /** `rangeEnd` has the meaning of the API: "" is the single key, "\0" has no upper bound. */
  | { readonly kind: "read" | "write"; readonly key: string; readonly rangeEnd: string }
  /** All keys of a lease. The role root may use them even with a token that is older than the last change of permissions. */
  | { readonly kind: "readAttached" | "writeAttached"; readonly keys: KeySeeker }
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
  get(id: bigint): { readonly keys: KeySeeker } | undefined;
}

const NO_KEYS: KeySeeker = { firstFrom: () => undefined };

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
  if (lease !== 0n) accesses.push(leaseAccess(leases, "writeAttached", lease));
  return accesses;
}

export function deleteRangeAccesses({ key, rangeEnd, prevKv }: DeleteRangeRequest): Access[] {
  const accesses: Access[] = [{ kind: "write", key, rangeEnd }];
  if (prevKv) accesses.push({ kind: "read", key, rangeEnd });
  return accesses;
}

/**
 * Includes both branches, because the comparisons are evaluated only after the check, and all nested transactions. Each
 * lease is included once.
 */
export function txnAccesses(leases: Leases, request: TxnRequest): Access[] {
  const accesses: Access[] = [];
  const seen = new Set<KeySeeker>();
  visitTxn(leases, request, (access) => {
    if (access.kind === "writeAttached" && seen.size === seen.add(access.keys).size) return;
    accesses.push(access);
  });
  return accesses;
}

function visitTxn(leases: Leases, { compare, success, failure }: TxnRequest, visitor: (access: Access) => void): void {
  for (const each of compare) visitor(rangeAccess(each));
  for (const op of success) visitOp(leases, op, visitor);
  for (const op of failure) visitOp(leases, op, visitor);
}

function visitOp(leases: Leases, { request }: RequestOp, visitor: (access: Access) => void): void {
  switch (request?.kind) {
    case "requestRange":
      visitor(rangeAccess(request.value));
      break;
    case "requestPut":
      putAccesses(leases, request.value).forEach(visitor);
      break;
    case "requestDeleteRange":
      deleteRangeAccesses(request.value).forEach(visitor);
      break;
    case "requestTxn":
      visitTxn(leases, request.value, visitor);
      break;
    case undefined:
      break;
    default:
      unreachable(request);
  }
}

/** The keys that are attached to the lease. None if the lease does not exist. */
export function leaseAccess(leases: Leases, kind: "readAttached" | "writeAttached", id: bigint): Access {
  return { kind, keys: leases.get(id)?.keys ?? NO_KEYS };
}
