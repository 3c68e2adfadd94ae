import { ApiError, statusText } from "../../../api/errors.ts";
import type { CallContext } from "../../../api/rpc.ts";
import type { Server } from "../../member/server.ts";
import type { WatchRefusal } from "../../watch/stream.ts";

/**
 * Decides whether the client may watch a range. A new watch needs a valid token. A running watch continues when the
 * token has expired, but ends when its user loses the permission.
 */
export function watchPermission(server: Server, context: CallContext): WatchRefusal {
  const { access, state } = server;
  /** Undefined until a watch of this stream is checked with authentication enabled. */
  let user: string | undefined;
  return (key, rangeEnd, isRunning) => {
    const { isEnabled, revision } = state.auth;
    if (!isEnabled) return undefined;
    const deny = (error: ApiError): string => {
      context.denialListener?.denied(error, { key, rangeEnd }, user);
      return statusText(error);
    };
    try {
      const caller = isRunning && user !== undefined ? { user, revision } : access.callerOf(context);
      if (caller.revision > 0) user = caller.user;
      const refusal = state.auth.refusal(caller, { kind: "read", key, rangeEnd });
      return refusal && deny(refusal);
    } catch (error) {
      if (error instanceof ApiError) return deny(error);
      throw error;
    }
  };
}
