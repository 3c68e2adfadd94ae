import type {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  ResponseHeader,
} from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { errors } from "../../../api/errors.ts";
import type { AnyHandler, RequestReceiver } from "../../../api/rpc.ts";
import type { Waiter } from "../../../api/waiter.ts";
import { LARGEST_SHARES } from "../../../platform/memory/shares.ts";
import type { Server } from "../../member/server.ts";
import type { ServiceOptions } from "../options.ts";
import { type StreamCall, stoppableStream } from "../streams/stream-call.ts";
import { checkLease, currentHeader } from "./lease-checks.ts";
import { type RenewalHolder, RenewalShare } from "./renewal-share.ts";

export function keepAliveHandler(server: Server, options: ServiceOptions): AnyHandler {
  const share = new RenewalShare(options.shares ?? LARGEST_SHARES);
  return stoppableStream(rpcs.LeaseLeaseKeepAlive, options.stopping, (call) => new KeepAlive(server, call, share));
}

/**
 * Answers the requests of one keep-alive stream in order (L-4). A renewal starts as soon as its request is read, because only
 * then does it protect its lease. Requests wait, and protect nothing, while the client does not read its responses or has used
 * up its share. If a renewal fails, the stream ends after the responses to all earlier requests.
 */
class KeepAlive implements RequestReceiver<LeaseKeepAliveRequest>, RenewalHolder {
  unanswered = 0;
  readonly #server: Server;
  readonly #call: StreamCall<LeaseKeepAliveResponse>;
  readonly #share: RenewalShare;
  /** The list of the unanswered requests. The renewals before `#firstWaiting` have started. */
  #first: Request | undefined;
  #firstWaiting: Request | undefined;
  #last: Request | undefined;
  #inFlight = 0;
  #isHalfClosed = false;
  #hasFailed = false;

  constructor(server: Server, call: StreamCall<LeaseKeepAliveResponse>, share: RenewalShare) {
    this.#server = server;
    this.#call = call;
    this.#share = share;
  }

  request({ ID }: LeaseKeepAliveRequest): void {
    const request = new Request(this, ID);
    if (this.#last === undefined) this.#first = request;
    else this.#last.next = request;
    this.#last = request;
    this.#firstWaiting ??= request;
    this.unanswered++;
    this.#share.add(this);
    this.#startWaiting();
  }

  halfClosed(): void {
    this.#isHalfClosed = true;
    this.#proceed();
  }

  drained(): void {
    this.#proceed();
  }

  closed(): void {
    this.#firstWaiting = undefined;
    while (this.#first !== undefined) this.#removeFirst(this.#first);
  }

  refuse(): void {
    this.#call.end(errors.tooManyRequests);
  }

  /** Called when a renewal has an outcome, also after the stream has ended. */
  settled(hasFailed: boolean): void {
    this.#hasFailed ||= hasFailed;
    this.#inFlight--;
    this.#share.inFlight--;
    this.#proceed();
  }

  #proceed(): void {
    this.#sendOutcomes();
    this.#startWaiting();
    if (this.#isHalfClosed && this.unanswered === 0) this.#call.end();
  }

  #sendOutcomes(): void {
    const { responses, end } = this.#call;
    for (let first = this.#first; first?.outcome !== undefined && responses.writable; first = this.#first) {
      this.#removeFirst(first);
      if (typeof first.outcome === "number") responses.send({ header: first.header, ID: first.id, TTL: first.outcome });
      else end(first.outcome);
    }
  }

  #removeFirst(first: Request): void {
    this.#first = first.next;
    if (this.#first === undefined) this.#last = undefined;
    // A renewal in flight must not keep the rest of the list in memory.
    first.next = undefined;
    this.unanswered--;
    this.#share.remove(this);
  }

  get #mayStart(): boolean {
    return !this.#hasFailed && this.#call.responses.writable && this.#share.mayStart(this.#inFlight);
  }

  #startWaiting(): void {
    for (let request = this.#firstWaiting; request !== undefined && this.#mayStart; request = this.#firstWaiting) {
      this.#firstWaiting = request.next;
      this.#renew(request);
    }
  }

  #renew(request: Request): void {
    // The header is created before the renewal. So the lease still exists at the revision in the header (H-5).
    request.header = currentHeader(this.#server);
    this.#inFlight++;
    this.#share.inFlight++;
    try {
      if (this.#share.isExhausted) throw errors.tooManyRequests;
      checkLease(this.#server, this.#call.context, "writeAttached", request.id);
      this.#server.leaseKeepAlive(request.id, this.#call.context, request);
    } catch (error) {
      request.fail(error);
    }
  }
}

class Request implements Waiter<number> {
  readonly id: bigint;
  header: ResponseHeader | undefined;
  /** The time-to-live in seconds, or the error. Undefined until the renewal has ended. */
  outcome: number | Error | undefined;
  next: Request | undefined;
  readonly #stream: KeepAlive;

  constructor(stream: KeepAlive, id: bigint) {
    this.#stream = stream;
    this.id = id;
  }

  succeed(ttlSeconds: number): void {
    this.outcome = ttlSeconds;
    this.#stream.settled(false);
  }

  fail(error: unknown): void {
    this.outcome = error instanceof Error ? error : new Error(String(error));
    this.#stream.settled(true);
  }
}
