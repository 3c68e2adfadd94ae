import type {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  ResponseHeader,
} from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { errors } from "../api/errors.ts";
import type { AnyHandler, RequestReceiver } from "../api/rpc.ts";
import type { Waiter } from "../api/waiter.ts";
import type { Server } from "../member/server.ts";
import { checkLease, currentHeader } from "./lease-checks.ts";
import type { ServiceOptions } from "./options.ts";
import { type StreamCall, stoppableStream } from "./stream-call.ts";

/** Unanswered requests of one keep-alive stream. A client with ten thousand leases can renew all of them at once. */
const MAX_UNANSWERED = 16_384;
/** Concurrent renewals of one stream. On a follower, each is a round trip to the leader. */
const RENEWALS_IN_FLIGHT = 16;

export function keepAliveHandler(server: Server, options: ServiceOptions): AnyHandler {
  return stoppableStream(rpcs.LeaseLeaseKeepAlive, options.stopping, (call) => new KeepAlive(server, call));
}

/**
 * Answers the requests of one keep-alive stream in order (L-4). Requests wait while the client does not read its
 * responses, or while RENEWALS_IN_FLIGHT renewals are in flight. If a renewal fails, the stream ends after the
 * responses to all earlier requests, as if the renewals ran one by one.
 */
class KeepAlive implements RequestReceiver<LeaseKeepAliveRequest> {
  readonly #server: Server;
  readonly #call: StreamCall<LeaseKeepAliveResponse>;
  readonly #waiting: bigint[] = [];
  readonly #renewals: Renewal[] = [];
  #isHalfClosed = false;
  #isOver = false;

  constructor(server: Server, call: StreamCall<LeaseKeepAliveResponse>) {
    this.#server = server;
    this.#call = call;
  }

  request({ ID }: LeaseKeepAliveRequest): void {
    if (this.#waiting.length + this.#renewals.length >= MAX_UNANSWERED) {
      this.#call.end(errors.tooManyRequests);
      return;
    }
    if (this.#waiting.length === 0 && this.#mayStart) this.#renew(ID);
    else {
      this.#waiting.push(ID);
      this.#start();
    }
  }

  halfClosed(): void {
    this.#isHalfClosed = true;
    this.#endIfDone();
  }

  drained(): void {
    this.#start();
  }

  closed(): void {
    this.#isOver = true;
    this.#waiting.length = 0;
    this.#renewals.length = 0;
  }

  /** Called when a renewal has an outcome. Sends the outcomes that are next in order. */
  settled(): void {
    for (;;) {
      const first = this.#renewals[0];
      if (this.#isOver || first?.outcome === undefined) break;
      this.#renewals.shift();
      if (typeof first.outcome === "number") {
        this.#call.responses.send({ header: first.header, ID: first.id, TTL: first.outcome });
      } else this.#call.end(first.outcome);
    }
    this.#start();
    this.#endIfDone();
  }

  get #mayStart(): boolean {
    return !this.#isOver && this.#call.responses.writable && this.#renewals.length < RENEWALS_IN_FLIGHT;
  }

  #start(): void {
    while (this.#waiting.length > 0 && this.#mayStart) this.#renew(this.#waiting.shift() as bigint);
  }

  #renew(id: bigint): void {
    // The header is created before the renewal. So the lease still exists at the revision in the header (H-5).
    const renewal = new Renewal(this, id, currentHeader(this.#server));
    this.#renewals.push(renewal);
    try {
      checkLease(this.#server, this.#call.context, "writeAttached", id);
      this.#server.leaseKeepAlive(id, this.#call.context, renewal);
    } catch (error) {
      renewal.fail(error);
    }
  }

  #endIfDone(): void {
    if (this.#isHalfClosed && this.#waiting.length === 0 && this.#renewals.length === 0) this.#call.end();
  }
}

class Renewal implements Waiter<number> {
  readonly id: bigint;
  readonly header: ResponseHeader;
  /** The time-to-live in seconds, or the error. Undefined while the renewal is in flight. */
  outcome: number | Error | undefined;
  readonly #stream: KeepAlive;

  constructor(stream: KeepAlive, id: bigint, header: ResponseHeader) {
    this.#stream = stream;
    this.id = id;
    this.header = header;
  }

  succeed(ttlSeconds: number): void {
    this.outcome = ttlSeconds;
    this.#stream.settled();
  }

  fail(error: unknown): void {
    this.outcome = error instanceof Error ? error : new Error(String(error));
    this.#stream.settled();
  }
}
