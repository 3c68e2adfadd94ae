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
  readonly #abort = new AbortController();
  readonly #timer: Timer | undefined;
  readonly #cancel = (): void => this.#abort.abort(errors.canceled);

  /** Throws an ApiError if the timeout of the client is malformed. */
  constructor(env: Env, exchange: Exchange, budget: ConnectionBudget) {
    this.budget = budget;
    this.#exchange = exchange;
    const timeout = exchange.header("grpc-timeout") ?? "";
    const timeoutMs = parseGrpcTimeout(timeout);
    if (timeoutMs !== undefined) {
      this.deadline = env.now() + timeoutMs;
      const expire = (): void => this.#abort.abort(errors.deadlineExceeded);
      if (timeoutMs <= MAX_TIMER_MS) this.#timer = env.setTimer(expire, Math.ceil(timeoutMs));
    } else if (timeout !== "") {
      throw new ApiError(Code.InvalidArgument, `invalid grpc-timeout: ${timeout}`);
    }
    if (exchange.signal.aborted) this.#cancel();
    else exchange.signal.addEventListener("abort", this.#cancel, { once: true });
  }

  metadata(name: string): string | undefined {
    return this.#exchange.header(name === "authorization" ? name : `grpc-metadata-${name}`);
  }

  get aborted(): boolean {
    return this.#abort.signal.aborted;
  }

  /** The reason is an ApiError. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get peer(): string {
    return this.#exchange.peer;
  }

  /** Must be called when the call has ended. */
  close(): void {
    this.#timer?.cancel();
    this.#exchange.signal.removeEventListener("abort", this.#cancel);
  }
}
