import { ApiError, Code, errors } from "../../../api/errors.ts";
import type { CallContext } from "../../../api/rpc.ts";
import type { Env, Timer } from "../../../platform/env.ts";
import { MAX_TIMER_MS, parseGrpcTimeout } from "../rpc/call-rules.ts";
import type { ConnectionBudget } from "../unread-responses.ts";
import type { Exchange } from "./exchange.ts";

/** A request to the gateway as services see it. */
export class GatewayContext implements CallContext {
  readonly deadline: number | undefined;
  delayMs = 0;
  readonly budget: ConnectionBudget;
  /** Set for unary calls. */
  sendPart?: (part: Buffer) => Promise<void>;
  readonly #exchange: Exchange;
  readonly #timer: Timer | undefined;
  /** Why the call was aborted. */
  #error: ApiError | undefined;
  #controller: AbortController | undefined;
  #onAbort: ((error: ApiError) => void) | undefined;

  /** Throws an ApiError if the timeout of the client is malformed. */
  constructor(env: Env, exchange: Exchange, budget: ConnectionBudget) {
    this.budget = budget;
    this.#exchange = exchange;
    const timeout = exchange.header("grpc-timeout") ?? "";
    const timeoutMs = parseGrpcTimeout(timeout);
    if (timeoutMs !== undefined) {
      this.deadline = env.now() + timeoutMs;
      const expire = (): void => this.#abort(errors.deadlineExceeded);
      if (timeoutMs <= MAX_TIMER_MS) this.#timer = env.setTimer(expire, Math.ceil(timeoutMs));
    } else if (timeout !== "") {
      throw new ApiError(Code.InvalidArgument, `invalid grpc-timeout: ${timeout}`);
    }
    if (exchange.isGone) this.#abort(errors.canceled);
    else exchange.onGone = () => this.#abort(errors.canceled);
  }

  metadata(name: string): string | undefined {
    return this.#exchange.header(name === "authorization" ? name : `grpc-metadata-${name}`);
  }

  get aborted(): boolean {
    return this.#error !== undefined;
  }

  /** The reason is an ApiError. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.aborted) this.#controller.abort(this.#error);
    }
    return this.#controller.signal;
  }

  /** Sets the one listener of the gateway, which needs no signal. Calls it at once if the call is aborted already. */
  whenAborted(listener: (error: ApiError) => void): void {
    if (this.#error === undefined) this.#onAbort = listener;
    else listener(this.#error);
  }

  get peer(): string {
    return this.#exchange.peer;
  }

  /** Must be called when the call has ended. */
  close(): void {
    this.#timer?.cancel();
    this.#exchange.onGone = undefined;
  }

  #abort(error: ApiError): void {
    if (this.aborted) return;
    this.#error = error;
    this.#controller?.abort(error);
    this.#onAbort?.(error);
  }
}
