import { errors } from "../../../api/errors.ts";
import {
  type AnyHandler,
  type CallContext,
  IGNORE_REQUESTS,
  type RequestReceiver,
  type ResponseStream,
  type Rpc,
  stream,
} from "../../../api/rpc.ts";

export interface StreamCall<Response> {
  readonly context: CallContext;
  readonly responses: Omit<ResponseStream<Response>, "end">;
  /** Ends the call. Must not be called before the service has returned its receiver. */
  readonly end: (error?: Error) => void;
}

/**
 * A streaming method whose calls end with "server stopped" when the member stops. Its code is Unavailable, so etcd's
 * clients continue with another member, or with this one after its restart. Any other code would end their watches.
 */
export function stoppableStream<Request, Response>(
  rpc: Rpc<Request, Response>,
  stopping: AbortSignal,
  open: (call: StreamCall<Response>) => RequestReceiver<Request>,
): AnyHandler {
  const stops = new Set<() => void>();
  stopping.addEventListener("abort", () => {
    for (const stop of [...stops]) stop();
  });
  return stream(rpc, (responses, context) => {
    if (stopping.aborted) return refuseStream(responses, errors.stopped);
    const life = new StreamLife(() => stops.delete(stop));
    const stop = (): void => life.interrupt(responses, errors.stopped);
    const end = (error?: Error): void => {
      if (life.isOver) return;
      responses.end(error);
      life.end();
    };
    const receiver = life.wrap(open({ context, responses, end }));
    stops.add(stop);
    return receiver;
  });
}

export function refuseStream(responses: ResponseStream<never>, error: Error): RequestReceiver<unknown> {
  responses.end(error);
  return IGNORE_REQUESTS;
}

/**
 * A streaming call that can be ended by the client, by the service, or by `end`, for example when the member stops.
 * Whatever ends it first, the service's receiver gets `closed` exactly once, and no call after that.
 */
export class StreamLife implements RequestReceiver<unknown> {
  readonly #onEnd: () => void;
  #receiver: RequestReceiver<unknown> | undefined;
  #isOver = false;

  /** `onEnd` is called once when the call ends, before `closed`. */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Returns the receiver for the transport, which replaces the service's `receiver`. Called once. */
  wrap<Request>(receiver: RequestReceiver<Request>): RequestReceiver<Request> {
    this.#receiver = receiver;
    if (this.#isOver) receiver.closed();
    return this;
  }

  request(message: unknown): void {
    if (!this.#isOver) this.#receiver?.request(message);
  }

  halfClosed(): void {
    if (!this.#isOver) this.#receiver?.halfClosed();
  }

  drained(): void {
    if (!this.#isOver) this.#receiver?.drained();
  }

  ending(): void {
    if (!this.#isOver) this.#receiver?.ending?.();
  }

  closed(): void {
    this.end();
  }

  /** Ends a call that its client may resume. The service gets a last chance to send. */
  interrupt(responses: Pick<ResponseStream<never>, "end">, error: Error): void {
    this.ending();
    responses.end(error);
    this.end();
  }

  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onEnd();
    this.#receiver?.closed();
  }
}
