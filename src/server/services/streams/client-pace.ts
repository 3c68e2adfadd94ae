import { errors } from "../../../api/errors.ts";
import { IGNORE_REQUESTS, type RequestReceiver } from "../../../api/rpc.ts";
import type { Timer } from "../../../platform/env.ts";
import type { ServiceOptions } from "../options.ts";
import type { StreamCall } from "./stream-call.ts";

export interface ClientPace {
  /** Aborted when the call has ended. Nothing may be sent afterwards. */
  readonly signal: AbortSignal;
  /** Resolves when the client can receive more, or when the call has ended. */
  ready(): Promise<void>;
  sent(bytes: number): void;
}

/**
 * Serves a call with one request and many responses, at the speed of the client. The call ends when `serve` settles. It
 * fails if the client is too slow, because it keeps old revisions from being deleted.
 */
export function servePaced<Request>(
  { responses, end }: StreamCall<never>,
  { env, slowestClient }: ServiceOptions,
  serve: (request: Request, pace: ClientPace) => Promise<void>,
): RequestReceiver<Request> {
  const closed = new AbortController();
  let isRequested = false;
  let wake = (): void => undefined;
  let timeout: Timer | undefined;
  /** The time for which the member has waited for the client while it sent the last `sentBytes`. */
  let waitedMs = 0;
  let sentBytes = 0;

  const pace: ClientPace = {
    signal: closed.signal,
    async ready() {
      while (!responses.writable && !closed.signal.aborted) {
        const startedAt = env.now();
        timeout = env.setTimer(() => end(errors.deadlineExceeded), slowestClient.waitMs - waitedMs);
        await new Promise<void>((resolve) => (wake = resolve));
        timeout.cancel();
        waitedMs += env.now() - startedAt;
      }
    },
    sent(bytes) {
      sentBytes += bytes;
      if (sentBytes < slowestClient.bytes) return;
      sentBytes = 0;
      waitedMs = 0;
    },
  };

  return {
    ...IGNORE_REQUESTS,
    request(request) {
      if (isRequested) return;
      isRequested = true;
      serve(request, pace).then(() => end(), end);
    },
    drained: () => wake(),
    closed() {
      closed.abort(errors.canceled);
      timeout?.cancel();
      wake();
    },
  };
}
