import { performance } from "node:perf_hooks";
import { ApiError, Code, errors } from "../../../api/errors.ts";
import {
  type AnyHandler,
  type CallContext,
  EncodedResponse,
  type Reply,
  type ResponseStream,
} from "../../../api/rpc.ts";
import type { CallCounts, Observer } from "../../../platform/metrics/observer.ts";

/** Counts the calls that the JSON gateway makes. As in etcd, they count like those of gRPC clients. */
export function countedHandler(handler: AnyHandler, observer: Observer): AnyHandler {
  const counts = observer.callsOf(handler.rpc.path);
  const countRequest = (context: CallContext, request: unknown): void => {
    counts.received++;
    context.receivedBytes = (context.receivedBytes ?? 0) + handler.rpc.request.size(request);
  };
  const countResponse = (context: CallContext, response: unknown, restBytes = 0): void => {
    if (restBytes === 0) counts.sent++;
    const bytes = response instanceof EncodedResponse ? response.bytes : handler.rpc.response.size(response);
    context.sentBytes = (context.sentBytes ?? 0) + bytes;
  };
  if (handler.kind === "unary") {
    return {
      ...handler,
      handle(request, context, reply) {
        const countEnd = countStart(counts);
        countRequest(context, request);
        const counted: Reply<unknown> = {
          succeed(response) {
            countResponse(context, response);
            countEnd();
            reply.succeed(response);
          },
          fail(thrown) {
            countEnd(thrown);
            reply.fail(thrown);
          },
        };
        try {
          handler.handle(request, context, counted);
        } catch (thrown) {
          countEnd(thrown);
          throw thrown;
        }
      },
    };
  }
  return {
    ...handler,
    open(responses, context) {
      const countEnd = countStart(counts);
      const counted: ResponseStream<unknown> = {
        send(response, restBytes) {
          countResponse(context, response, restBytes);
          responses.send(response, restBytes);
        },
        get writable() {
          return responses.writable;
        },
        end(error) {
          countEnd(error);
          responses.end(error);
        },
      };
      const receiver = handler.open(counted, context);
      return {
        request(message) {
          countRequest(context, message);
          receiver.request(message);
        },
        halfClosed: () => receiver.halfClosed(),
        drained: () => receiver.drained(),
        closed() {
          countEnd(errors.canceled);
          receiver.closed();
        },
      };
    },
  };
}

/** Returns the function that counts the end of the call, as OK if there is no error. Only its first call has an effect. */
function countStart(counts: CallCounts): (thrown?: unknown) => void {
  const startedAt = performance.now();
  let isOver = false;
  counts.started++;
  return (thrown) => {
    if (isOver) return;
    isOver = true;
    counts.ended(thrown === undefined ? Code.OK : thrown instanceof ApiError ? thrown.code : Code.Internal);
    counts.seconds?.observe((performance.now() - startedAt) / 1_000);
  };
}
