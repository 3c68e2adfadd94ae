import type { AnyHandler } from "../../api/rpc.ts";
import { LARGEST_SHARES } from "../../platform/memory/shares.ts";
import type { Server } from "../member/server.ts";
import { authService } from "./auth.ts";
import { clusterService } from "./cluster.ts";
import { electionService } from "./election.ts";
import { guardAccess } from "./guards/access-guard.ts";
import { guardAdmission } from "./guards/admission.ts";
import { guardAudit } from "./guards/audit-guard.ts";
import { guardTxnSize } from "./guards/txn-guard.ts";
import { healthService } from "./health.ts";
import { kvService } from "./kv.ts";
import { leaseService } from "./lease.ts";
import { lockService } from "./lock.ts";
import { maintenanceService } from "./maintenance.ts";
import type { ServiceOptions } from "./options.ts";
import { withUsage } from "./usage/usage.ts";
import { watchService } from "./watch.ts";

/** All gRPC methods that a member serves. */
export function clientServices(server: Server, options: ServiceOptions): readonly AnyHandler[] {
  const { accounting, shares = LARGEST_SHARES } = options;
  const services = [
    ...kvService(server, options),
    ...watchService(server, options),
    ...leaseService(server, options),
    ...clusterService(server),
    ...maintenanceService(server, options),
    ...authService(server),
    ...lockService(server, options),
    ...electionService(server, options),
    ...healthService(),
  ];
  const handlers = guardAccess(server, accounting ? withUsage(server, accounting, services) : services, shares);
  const guarded = guardTxnSize(
    guardAdmission(server, options, handlers),
    shares.txnOperations,
    (call) => server.state.auth.isEnabled && server.access.nameOf(call) === "",
  );
  return guardAudit(server, guarded);
}
