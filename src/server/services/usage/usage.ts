import { rpcs } from "../../../../proto/generated/services.ts";
import { type AnyHandler, type StreamHandler, unary } from "../../../api/rpc.ts";
import type { Server } from "../../member/server.ts";
import type { Accounting } from "./accounting.ts";
import { firstKeyOf } from "./paths.ts";

/** Counts the streams of the handlers, and adds the service that reports. slow-requests.ts times and counts unary calls. */
export function withUsage(server: Server, accounting: Accounting, handlers: readonly AnyHandler[]): AnyHandler[] {
  return [
    ...handlers.map((handler) => (handler.kind === "stream" ? counted(handler, accounting) : handler)),
    unary(rpcs.UsageReport, async () => ({
      header: server.header(server.state.mvcc.currentRevision),
      ...accounting.report(),
    })),
  ];
}

function counted(handler: StreamHandler, accounting: Accounting): StreamHandler {
  const { service, method, stream: shape } = handler.rpc;
  return {
    ...handler,
    open(responses, context) {
      const stream = accounting.opened(method, context);
      try {
        const receiver = handler.open(responses, context);
        return {
          request(message) {
            stream.requests++;
            if (shape !== "bidi") stream.key = firstKeyOf(service, message);
            receiver.request(message);
          },
          halfClosed: () => receiver.halfClosed(),
          drained: () => receiver.drained(),
          ending: () => receiver.ending?.(),
          closed() {
            accounting.closed(context);
            receiver.closed();
          },
        };
      } catch (error) {
        accounting.closed(context);
        throw error;
      }
    },
  };
}
