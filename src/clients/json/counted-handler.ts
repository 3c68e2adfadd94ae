import { performance } from "node:perf_hooks";
import { ApiError, Code } from "../../api/errors.ts";
import type { AnyHandler, Reply, RequestReceiver, ResponseStream } from "../../api/rpc.ts";
import type { CallCounts, Observer } from "../../platform/observer.ts";

/** Counts the calls that the JSON gateway makes. As in etcd, they count like those of gRPC clients. */
export function countedHandler(handler: AnyHandler, observer: Observer): AnyHandler {
  const counts = observer.callsOf(handler.rpc.path);
  if (handler.kind === "unary") {
    return {
      ...handler,
      handle(request, context, reply) {
        const call = new CountedCall(counts);
        counts.received++;
        try {
          handler.handle(request, context, call.reply(reply));
        } catch (thrown) {
          call.end(thrown);
          throw thrown;
        }
      },
    };
  }
  return {
    ...handler,
    open(responses, context) {
      const call = new CountedCall(counts);
      return call.receiver(handler.open(call.responses(responses), context));
    },
  };
}

class CountedCall {
  readonly #counts: CallCounts;
  readonly #startedAt = performance.now();
  #isOver = false;

  constructor(counts: CallCounts) {
    this.#counts = counts;
    counts.started++;
  }

  /** Counts the end of the call, with the status OK if there is no error. Later calls have no effect. */
  end(thrown?: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#counts.ended(thrown === undefined ? Code.OK : thrown instanceof ApiError ? thrown.code : Code.Internal);
    this.#counts.seconds?.observe((performance.now() - this.#startedAt) / 1_000);
  }

  reply<Response>(reply: Reply<Response>): Reply<Response> {
    return {
      succeed: (response) => {
        this.#counts.sent++;
        this.end();
        reply.succeed(response);
      },
      fail: (thrown) => {
        this.end(thrown);
        reply.fail(thrown);
      },
    };
  }

  responses<Response>(responses: ResponseStream<Response>): ResponseStream<Response> {
    return {
      send: (response) => {
        this.#counts.sent++;
        responses.send(response);
      },
      get writable() {
        return responses.writable;
      },
      end: (error) => {
        this.end(error);
        responses.end(error);
      },
    };
  }

  receiver<Request>(receiver: RequestReceiver<Request>): RequestReceiver<Request> {
    return {
      request: (message) => {
        this.#counts.received++;
        receiver.request(message);
      },
      halfClosed: () => receiver.halfClosed(),
      drained: () => receiver.drained(),
      closed: () => {
        this.end(new ApiError(Code.Canceled, "the client has gone"));
        receiver.closed();
      },
    };
  }
}
