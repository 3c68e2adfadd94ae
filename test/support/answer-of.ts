import type { CallContext, EncodedResponse, Handler } from "../../src/api/rpc.ts";

/** Calls a unary handler and returns its response as a promise. */
export function answerOf<Request, Response>(
  handler: Extract<Handler<Request, Response>, { kind: "unary" }>,
  request: Request,
  context: CallContext,
): Promise<Response | EncodedResponse> {
  return new Promise((succeed, fail) => handler.handle(request, context, { succeed, fail }));
}
