import type { AnyHandler, CallContext, Reply } from "../../../api/rpc.ts";
import { LARGEST_SHARES } from "../../../platform/memory/shares.ts";
import type { Server } from "../../member/server.ts";
import { refuseStream } from "../streams/stream-call.ts";
import { HeldRequests } from "./held-requests.ts";
import { accessTo } from "./method-access.ts";

/**
 * Checks whether the caller may use the method, before its handler gets the call. A call with the token of a recent login
 * waits until this member has applied the login. A member that refuses all calls would never apply it.
 */
export function guardAccess(
  { access, readiness }: Pick<Server, "access" | "readiness">,
  handlers: readonly AnyHandler[],
  { heldRequestBytes } = LARGEST_SHARES,
): AnyHandler[] {
  const held = new HeldRequests(heldRequestBytes);
  return handlers.map((handler): AnyHandler => {
    const { rpc } = handler;
    const accessFor = accessTo(rpc.path);
    const check = (request: unknown, context: CallContext): void => {
      const needed = accessFor(request);
      if (needed !== undefined) access.check(context, needed);
    };
    if (handler.kind === "unary") {
      const handle = (request: unknown, context: CallContext, reply: Reply<unknown>): void => {
        check(request, context);
        handler.handle(request, context, reply);
      };
      return {
        ...handler,
        handle(request, context, reply) {
          const login = access.awaitLogin(context);
          if (login === undefined) handle(request, context, reply);
          else if (readiness.refusal !== undefined) throw readiness.refusal;
          else login.then(() => handle(request, context, reply)).catch((error: unknown) => reply.fail(error));
        },
      };
    }
    return {
      ...handler,
      open(responses, context) {
        const open = () => {
          try {
            check(undefined, context);
          } catch (error) {
            return refuseStream(responses, error as Error);
          }
          return handler.open(responses, context);
        };
        const login = access.awaitLogin(context);
        if (login !== undefined && readiness.refusal !== undefined) return refuseStream(responses, readiness.refusal);
        return login === undefined ? open() : held.openLater(responses, { rpc, ready: login, open });
      },
    };
  });
}
