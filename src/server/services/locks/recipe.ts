import { ApiError, CannotServe, Code, errors } from "../../../api/errors.ts";
import { type AnyHandler, type CallContext, type Rpc, unary } from "../../../api/rpc.ts";

/**
 * A unary method of the lock and election services. All its errors have the code Unknown, as in etcd, which implements
 * these services with its own client. Only the errors of a member that stops or cannot serve keep their code, so that clients retry
 * with another member.
 */
export function recipe<Request, Response>(
  rpc: Rpc<Request, Response>,
  handle: (request: Request, context: CallContext) => Promise<Response>,
): AnyHandler {
  return unary(rpc, async (request, context) => {
    try {
      return await handle(request, context);
    } catch (error) {
      throw asUnknown(error);
    }
  });
}

export function asUnknown(error: unknown): unknown {
  if (!(error instanceof ApiError) || error === errors.stopped) return error;
  // Not a refusal, because the call may have created its key.
  if (error instanceof CannotServe) return errors.timeout;
  return new ApiError(Code.Unknown, error.message);
}
