import { AsyncResource } from "node:async_hooks";
import { clearInterval, setImmediate, setInterval, wallNow } from "../platform/timers.ts";
import { isFailedLogin } from "./denials.ts";
import { RequestError } from "./request-error.ts";

export interface QueueLimits {
  /** Requests that were started and have not ended. */
  readonly runningRequests: number;
  readonly runningBytes: number;
  readonly waitingRequests: number;
  readonly waitingBytes: number;
}

/** grpc-js needs about 25 kB for a running request. A waiting one needs less than 1 kB, and its bytes. */
const QUEUE_LIMITS: QueueLimits = {
  runningRequests: 256,
  runningBytes: 16 << 20,
  waitingRequests: 250_000,
  waitingBytes: 256 << 20,
};

/** The most waiting requests that start, and that are rejected, in one turn of the event loop. */
const STARTS_PER_TURN = 64;
const REJECTIONS_PER_TURN = 500;

/**
 * The interval in which timeouts and signals of waiting requests are checked. A timer for each would need more memory than
 * the request, and Node needs quadratic time to add many listeners to one signal.
 */
const CHECK_MS = 100;

export interface Queued {
  readonly bytes: Buffer;
  readonly signal: AbortSignal | undefined;
  readonly timeoutMs: number;
  /** Whether the timeout includes all time in the queue. If not, it begins again whenever an earlier request is answered. */
  readonly isTimeoutStrict: boolean;
}

interface Waiting<Request> {
  readonly request: Request;
  readonly queuedAt: number;
  /** Without it, the request would start in the trace of the request that has made room. */
  readonly caller: AsyncResource;
  /** Also rejects, when it gets a rejected promise. A second function would take memory. */
  readonly resolve: (result: Promise<unknown>) => void;
}

/** The minimum time for an attempt. With less, a write would probably time out with an unknown outcome. */
export function shortestAttemptMs(timeoutMs: number): number {
  return Math.min(500, timeoutMs / 5);
}

/** Limits the requests that run at a time. The others wait, and start in the order of their calls. */
export class RequestQueue<Request extends Queued> {
  readonly #send: (request: Request, deadline: number) => Promise<unknown>;
  readonly #limits: QueueLimits;
  #running = 0;
  #runningBytes = 0;
  /** The slots before `#first` are empty. */
  #waiting: (Waiting<Request> | undefined)[] = [];
  #first = 0;
  #waitingBytes = 0;
  /** Requests that were removed from the queue unsent. They are rejected in the next turns. */
  readonly #dropped: Waiting<Request>[] = [];
  #answeredAt = 0;
  #check: NodeJS.Timeout | undefined;
  #isTurnScheduled = false;
  #closeReason: RequestError | undefined;

  constructor(send: (request: Request, deadline: number) => Promise<unknown>, limits = QUEUE_LIMITS) {
    this.#send = send;
    this.#limits = limits;
  }

  /** Returns the result of `send`. Throws if the queue is full. */
  run(request: Request): Promise<unknown> {
    if (this.#length === 0 && this.#hasRoom) return this.#start(request, wallNow() + request.timeoutMs);
    const { waitingRequests, waitingBytes } = this.#limits;
    if (this.#length >= waitingRequests) throw queueFull(`${waitingRequests} requests`);
    if (this.#waitingBytes + request.bytes.length > waitingBytes) throw queueFull(`${waitingBytes} bytes`);
    this.#waitingBytes += request.bytes.length;
    this.#check ??= setInterval(() => this.#dropExpired(), CHECK_MS);
    return new Promise((resolve) => {
      this.#waiting.push({ request, queuedAt: wallNow(), caller: new AsyncResource("QuorateRequest"), resolve });
    });
  }

  /** Rejects the waiting requests. */
  close(reason: RequestError): void {
    this.#closeReason = reason;
    this.#dropExpired();
  }

  get #length(): number {
    return this.#waiting.length - this.#first;
  }

  get #hasRoom(): boolean {
    return this.#running < this.#limits.runningRequests && this.#runningBytes < this.#limits.runningBytes;
  }

  async #start(request: Request, deadline: number): Promise<unknown> {
    this.#running++;
    this.#runningBytes += request.bytes.length;
    try {
      const response = await this.#send(request, deadline);
      this.#answeredAt = wallNow();
      return response;
    } catch (error) {
      if (isAnswer(error)) this.#answeredAt = wallNow();
      throw error;
    } finally {
      this.#running--;
      this.#runningBytes -= request.bytes.length;
      if (this.#length > 0) this.#scheduleTurn();
    }
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    setImmediate(() => {
      this.#isTurnScheduled = false;
      this.#startSome();
      for (const { request, resolve } of this.#dropped.splice(-REJECTIONS_PER_TURN)) {
        resolve(
          Promise.reject(request.signal?.aborted ? request.signal.reason : (this.#closeReason ?? waitedTooLong())),
        );
      }
      if (this.#dropped.length > 0 || (this.#length > 0 && this.#hasRoom)) this.#scheduleTurn();
    });
  }

  #startSome(): void {
    const now = wallNow();
    for (let count = 0; count < STARTS_PER_TURN && this.#length > 0 && this.#hasRoom; count++) {
      const next = this.#waiting[this.#first] as Waiting<Request>;
      this.#waiting[this.#first++] = undefined;
      const { request } = next;
      const deadline = this.#deadlineOf(next);
      this.#waitingBytes -= request.bytes.length;
      if (deadline - now < shortestAttemptMs(request.timeoutMs)) this.#dropped.push(next);
      else next.resolve(next.caller.runInAsyncScope(() => this.#start(request, deadline)));
    }
    if (this.#length === 0) this.#keep([]);
  }

  #dropExpired(): void {
    const now = wallNow();
    const kept: Waiting<Request>[] = [];
    for (const each of this.#waiting) {
      if (each === undefined) continue;
      if (this.#closeReason === undefined && !each.request.signal?.aborted && now < this.#deadlineOf(each)) {
        kept.push(each);
      } else {
        this.#waitingBytes -= each.request.bytes.length;
        this.#dropped.push(each);
      }
    }
    this.#keep(kept);
    if (this.#dropped.length > 0) this.#scheduleTurn();
  }

  #keep(waiting: Waiting<Request>[]): void {
    this.#waiting = waiting;
    this.#first = 0;
    if (waiting.length > 0) return;
    clearInterval(this.#check);
    this.#check = undefined;
  }

  #deadlineOf({ request, queuedAt }: Waiting<Request>): number {
    return (request.isTimeoutStrict ? queuedAt : Math.max(queuedAt, this.#answeredAt)) + request.timeoutMs;
  }
}

/** Whether the error shows that the cluster serves this client. */
function isAnswer(error: unknown): boolean {
  if (isFailedLogin(error)) return false;
  return error instanceof RequestError && error.code !== "Unavailable" && error.code !== "DeadlineExceeded";
}

function queueFull(limit: string): RequestError {
  return new RequestError(
    "ResourceExhausted",
    `the client's queue is full (${limit}): await earlier requests before you start more`,
  );
}

function waitedTooLong(): RequestError {
  return new RequestError(
    "DeadlineExceeded",
    "the request timed out in the client's queue and was not sent: earlier requests had no answer yet",
  );
}
