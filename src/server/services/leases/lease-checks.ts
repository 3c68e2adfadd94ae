import type { ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import type { CallContext } from "../../../api/rpc.ts";
import type { Server } from "../../member/server.ts";
import { type Access, AS_ANY_USER, leaseAccess } from "../../state/auth/access.ts";

/** Throws an ApiError unless the caller may do this with every key of the lease. */
export function checkLease(
  server: Server,
  context: CallContext,
  kind: "readAttached" | "writeAttached",
  id: bigint,
): void {
  checkKeys(server, context, leaseAccess(server.state.leases, kind, id));
}

export function checkKeys(server: Server, context: CallContext, access: Access): void {
  server.access.check(context, AS_ANY_USER);
  server.access.check(context, access);
}

export function currentHeader(server: Server): ResponseHeader {
  return server.header(server.state.mvcc.currentRevision);
}
