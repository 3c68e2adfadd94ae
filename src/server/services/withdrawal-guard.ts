import type { RangeRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { SUPERSEDED } from "../../api/data-lost.ts";
import type { AnyHandler, StreamHandler, UnaryHandler } from "../../api/rpc.ts";
import type { Server } from "../member/server.ts";
import { refuseStream, StreamLife } from "./stream-call.ts";

const pathsOf = (...methods: { readonly path: string }[]) => new Set(methods.map(({ path }) => path));

/** A failed liveness probe would end the process, and with it the data. */
const SERVED = pathsOf(rpcs.MaintenanceSnapshot, rpcs.MaintenanceHashKV, rpcs.HealthCheck, rpcs.HealthWatch);
/** A backup needs these calls, so they are served even if they require a leader. */
const UNGUARDED = pathsOf(rpcs.AuthAuthenticate, rpcs.MaintenanceStatus, rpcs.ClusterMemberList);

/**
 * A member that has withdrawn serves only what helps to save its state. It refuses other calls and ends their
 * streams, so that clients go to another member. `guarded` are the handlers of `plain` after `guardHandlers`.
 */
export function guardWithdrawal(
  { withdrawn, service }: Pick<Server, "withdrawn" | "service">,
  guarded: readonly AnyHandler[],
  plain: readonly AnyHandler[],
): AnyHandler[] {
  const refusal = (): Error => service.refusal ?? withdrawn.reason;
  const streams = new Set<() => void>();
  withdrawn.addEventListener("abort", () => {
    for (const end of streams) end();
  });

  const guardUnary = (handler: UnaryHandler): AnyHandler => {
    const { path } = handler.rpc;
    const unguarded = UNGUARDED.has(path) ? (plain.find(({ rpc }) => rpc.path === path) as UnaryHandler) : undefined;
    // Clients that still call the former site must go to its successor, even for reads that may be stale.
    const isLocalRead = (request: unknown) =>
      withdrawn.reason !== SUPERSEDED && path === rpcs.KVRange.path && (request as RangeRequest).serializable;
    return {
      ...handler,
      handle(request, context, reply) {
        if (!withdrawn.aborted || isLocalRead(request)) handler.handle(request, context, reply);
        else if (unguarded === undefined) throw refusal();
        else unguarded.handle(request, context, reply);
      },
    };
  };

  const guardStream = (handler: StreamHandler): AnyHandler => ({
    ...handler,
    open(responses, context) {
      if (withdrawn.aborted) return refuseStream(responses, refusal());
      const receiver = handler.open(responses, context);
      const life = new StreamLife(() => streams.delete(end));
      const end = (): void => {
        responses.end(refusal());
        life.end();
      };
      streams.add(end);
      return life.wrap(receiver);
    },
  });

  return guarded.map((handler) => {
    if (SERVED.has(handler.rpc.path)) return handler;
    return handler.kind === "unary" ? guardUnary(handler) : guardStream(handler);
  });
}
