import { rpcs } from "../../../../proto/generated/services.ts";
import { ApiError, Code, unknownMethod } from "../../../api/errors.ts";
import type { AnyHandler } from "../../../api/rpc.ts";
import type { CallCounts, Observer } from "../../../platform/metrics/observer.ts";

const services: ReadonlySet<string> = new Set(Object.values(rpcs).map((rpc) => rpc.service));

/** A handler with the counts of its method, so that a call needs no look-up to be counted. */
export type CountedHandler = AnyHandler & { readonly counts: CallCounts };

/** Returns the handlers by path. */
export function tableOf(
  handlers: readonly AnyHandler[],
  observer: Pick<Observer, "callsOf">,
): ReadonlyMap<string, CountedHandler> {
  const table = new Map<string, CountedHandler>();
  for (const handler of handlers) {
    if (table.has(handler.rpc.path)) throw new Error(`two handlers for ${handler.rpc.path}`);
    table.set(handler.rpc.path, { ...handler, counts: observer.callsOf(handler.rpc.path) });
  }
  return table;
}

/** Returns the error for a path without a handler, with the message of grpc-go. */
export function unserved(path: string): ApiError {
  const slash = path.lastIndexOf("/");
  if (slash < 1) return new ApiError(Code.Unimplemented, `malformed method name: ${JSON.stringify(path)}`);
  const service = path.slice(path.startsWith("/") ? 1 : 0, slash);
  if (!services.has(service)) return new ApiError(Code.Unimplemented, `unknown service ${service}`);
  return unknownMethod(service, path.slice(slash + 1));
}
