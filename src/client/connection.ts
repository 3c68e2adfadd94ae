import { isWithdrawal } from "../api/data-lost.ts";
import { isReadOnly } from "../api/read-only.ts";
import { pause } from "../platform/abortable.ts";
import { wallNow } from "../platform/timers.ts";
import { backoffMs, beforeDeadline, LATE, retryWhile, waitForRetry } from "./attempts.ts";
import type { Cancelable, StreamCall, UnaryRpc } from "./channel.ts";
import { type Denials, isDenial, isFailedLogin, warnOfRetry } from "./denials.ts";
import { type Endpoint, encodeRequest } from "./endpoint.ts";
import type { Endpoints } from "./endpoints.ts";
import type { OptionNames } from "./known-options.ts";
import type { Credentials, Login } from "./login.ts";
import { isFunctionError } from "./option-function.ts";
import {
  clientClosed,
  isDenied,
  isStuck,
  mayBeCarriedOut,
  type Reason,
  RequestError,
  requestErrorOf,
  UnknownHostsError,
  withMemberAddress,
} from "./request-error.ts";
import { type Queued, RequestQueue } from "./request-queue.ts";
import { isAboutCertificate } from "./tls-causes.ts";

export interface CallOptions {
  /** Ends the request. It rejects with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
  /** Includes the time that the request waits in the client's queue. Default: the limit of the client. */
  readonly timeoutMs?: number | undefined;
}

export const CALL_OPTIONS: OptionNames<CallOptions> = { signal: true, timeoutMs: true };

export interface CallKind extends CallOptions {
  /** The request may be sent again although a member may have carried it out. */
  readonly isRepeatable?: boolean;
  /** Members without a leader can answer. */
  readonly needsNoLeader?: boolean;
  /** The request does not wait behind the program's reads and writes. */
  readonly isUrgent?: boolean;
  /** Called when the request leaves the queue. */
  readonly onStart?: () => void;
}

interface MemberCall extends CallOptions, Pick<CallKind, "needsNoLeader"> {
  /**
   * False fails at once if the member has no leader, so that the caller can try another endpoint. With only one endpoint, a series of
   * calls must wait instead of starting again: a proxy may send one call of each series to that member.
   */
  readonly waitsForLeader?: boolean;
}

/** A request that any member may answer. */
interface Outgoing extends Queued {
  readonly rpc: Omit<UnaryRpc<unknown, unknown>, "request">;
  readonly writes: boolean;
  readonly isRepeatable: boolean;
  readonly needsNoLeader: boolean;
  readonly onStart: (() => void) | undefined;
}

/** Reads from a member before a stream is opened there. It rejects to prevent the stream. */
type MemberCheck = (endpoint: Endpoint) => Promise<void>;

interface QueuedCheck extends Queued {
  readonly run: () => Promise<void>;
}

/** The member and the credentials with which a request was sent. */
export interface Origin {
  readonly endpoint: Endpoint;
  readonly credentials: Credentials;
}

/** An open bidirectional stream. */
export interface OpenStream<Request, Response> extends Origin {
  readonly call: StreamCall<Request, Response>;
}

/**
 * The member no longer knows the token, the permissions have changed since the login, or authentication was enabled after
 * it.
 */
const OLD_TOKEN: ReadonlySet<Reason | undefined> = new Set(["invalidAuthToken", "oldAuthRevision", "userEmpty"]);
/** Another member may serve the next request. The alarms of a replica concern only that replica. */
const OF_ONE_MEMBER: ReadonlySet<RequestError["reason"]> = new Set(["notSupportedForLearner", "corrupt", "noSpace"]);

/** A stream ends with these when its member stops, loses its leader or is out of reach. Another member can continue. */
const BROKEN_STREAM = new Set(["Unavailable", "Internal", "Canceled", "DeadlineExceeded"]);

/** The only address may be that of a load balancer. These retries leave about a second for a new connection. */
const RETRIES_AFTER_WITHDRAWAL = 6;

/**
 * Sends requests to a cluster. A request goes to another member if the first cannot be reached or has no leader. If it may
 * have been carried out, it is repeated only if its caller allows that.
 */
export class Connection {
  readonly #endpoints: Endpoints;
  readonly #login: Login;
  /** For requests that have no limit of their own. */
  readonly timeoutMs: number;
  /** Set when a watch has found that the cluster has gone back or was replaced. */
  hasSeenOtherTimeline = false;
  readonly #closed = new AbortController();
  /**
   * Grants of leases and the reads that guard a lock must not wait for a long queue. Requests that need no leader must not wait
   * for those that do. Watches and renewals are streams, which skip these queues. A revoke waits like any write, so that the
   * release of a lock does not overtake the writes of its holder.
   */
  readonly #queues = { urgent: this.#newQueue(), leaderless: this.#newQueue(), others: this.#newQueue() };
  /** All watches of a member that fails check the next member at the same time. */
  readonly #checks = new RequestQueue<QueuedCheck>(({ run }) => run());

  constructor(endpoints: Endpoints, login: Login, timeoutMs: number) {
    this.#endpoints = endpoints;
    this.#login = login;
    this.timeoutMs = timeoutMs;
  }

  get endpoints(): readonly Endpoint[] {
    return this.#endpoints.all;
  }

  /** Aborted by `close`. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Rejects with a RequestError, or with the reason of the signal. */
  call<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    { signal, timeoutMs, isRepeatable = false, needsNoLeader = false, isUrgent = false, onStart }: CallKind = {},
  ): Promise<Response> {
    // Not an async function, whose frame would stay in memory for each waiting request.
    try {
      signal?.throwIfAborted();
      if (this.#closed.signal.aborted) throw clientClosed();
      const outgoing: Outgoing = {
        rpc,
        bytes: encodeRequest(rpc, request),
        signal,
        timeoutMs: checkedTimeout(timeoutMs ?? this.timeoutMs),
        isTimeoutStrict: timeoutMs !== undefined,
        writes: !isReadOnly(rpc.path, request),
        isRepeatable,
        needsNoLeader,
        onStart,
      };
      const { urgent, leaderless, others } = this.#queues;
      return (isUrgent ? urgent : needsNoLeader ? leaderless : others).run(outgoing) as Promise<Response>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Calls one member. Repeats the request only after a new login, and while the member has no leader that it needs. */
  async callAt<Request, Response>(
    endpoint: Endpoint,
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    { signal, timeoutMs = this.timeoutMs, needsNoLeader = true, waitsForLeader = true }: MemberCall = {},
  ): Promise<Response> {
    const bytes = encodeRequest(rpc, request);
    const limitMs = checkedTimeout(timeoutMs);
    const send = async (deadline: number): Promise<Response> => {
      for (let attempt = 0; ; attempt++) {
        signal?.throwIfAborted();
        if (this.#closed.signal.aborted) throw clientClosed();
        const credentials = this.#login.current ?? (await this.#logIn(endpoint, deadline, signal));
        const metadata = needsNoLeader ? credentials.anyMember : credentials.withLeader;
        try {
          return await endpoint.call(rpc, bytes, { metadata, deadline, signal });
        } catch (thrown) {
          signal?.throwIfAborted();
          const error = this.#errorOf(thrown);
          if (attempt === 0 && this.renewsLogin(error, credentials)) continue;
          if (attempt <= 1 && (await this.#changesUser(error, credentials, deadline, signal))) continue;
          const mayBeApplied = !isReadOnly(rpc.path, request) && mayBeCarriedOut(thrown);
          throw withMemberAddress(error, endpoint.address, timeoutMs).with({ mayBeApplied });
        }
      }
    };
    if (!waitsForLeader) return await send(wallNow() + limitMs);
    return await retryWhile((error) => isStuck(error) || this.#awaitsPassword(error), limitMs, signal, send);
  }

  /** Resolves when a member is connected and the user has logged in. Requests do this by themselves. */
  async ready(signal?: AbortSignal): Promise<Origin> {
    return (
      this.#connected() ??
      (await retryWhile(isStuck, this.timeoutMs, signal, (deadline) => this.#connect(deadline, signal)))
    );
  }

  /** Opens a bidirectional stream at a member that has a leader. It ends when the member loses its leader. */
  async open<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    signal?: AbortSignal,
  ): Promise<OpenStream<Request, Response>> {
    const origin = this.#connected() ?? (await this.ready(signal));
    const { endpoint, credentials } = origin;
    return { ...origin, call: endpoint.open(rpc, { metadata: credentials.withLeader }) };
  }

  /**
   * Like `open`, but the member must pass a check first. The stream is opened afterwards, because a member limits the streams of
   * a connection, and each read of the check needs one.
   */
  async openChecked<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    check: MemberCheck,
    signal?: AbortSignal,
  ): Promise<OpenStream<Request, Response>> {
    const origin = await this.ready(signal);
    const { endpoint } = origin;
    const run = () => checkOnOneConnection(endpoint, check);
    try {
      await this.#checks.run({
        run,
        bytes: Buffer.alloc(0),
        signal,
        timeoutMs: this.timeoutMs,
        isTimeoutStrict: false,
      });
    } catch (error) {
      signal?.throwIfAborted();
      this.#recordFailure(this.#errorOf(error), origin);
      throw error;
    }
    if (this.#closed.signal.aborted) throw clientClosed();
    // The check may have renewed the login.
    const credentials = this.#login.current ?? origin.credentials;
    return { endpoint, credentials, call: endpoint.open(rpc, { metadata: credentials.withLeader }) };
  }

  /** Calls a method that answers with a stream. */
  async read<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    signal?: AbortSignal,
  ): Promise<Origin & { readonly call: Cancelable & AsyncIterable<Response> }> {
    const origin = this.#connected() ?? (await this.ready(signal));
    const { endpoint, credentials } = origin;
    const call = endpoint.open(rpc, { metadata: credentials.anyMember });
    call.end(rpc.request.create(request));
    return { ...origin, call };
  }

  /**
   * Waits, with backoff, before the caller reopens a broken stream, and switches to another member. Rejects with the error
   * if a new stream would fail in the same way. `origin` is undefined if the stream was never opened. A caller that has
   * worked before passes `task`, and then also waits for other credentials or permissions.
   */
  async recover(
    thrown: unknown,
    origin: Origin | undefined,
    attempt: number,
    signal?: AbortSignal,
    task?: { readonly name: string; readonly denials: Denials },
  ): Promise<void> {
    signal?.throwIfAborted();
    const error = this.#errorOf(thrown);
    if (origin !== undefined) this.#recordFailure(error, origin);
    if (this.#closed.signal.aborted || error instanceof UnknownHostsError) throw error;
    const hasNewUser =
      origin && (await this.#changesUser(error, origin.credentials, wallNow() + this.timeoutMs, signal));
    if (hasNewUser && attempt === 0) return;
    if (task !== undefined && this.isLastingDenial(error)) {
      if (!task.denials.mayRetry(error)) throw error;
      warnOfRetry(this, task.name, error);
    } else if (!BROKEN_STREAM.has(error.code) && !this.#isRetryable(error)) throw error;
    // This looks like an outage, but does not end by itself.
    if (isAboutCertificate(error.message) || isFunctionError("tls", error)) warnOfRetry(this, "the client", error);
    await pause(backoffMs(attempt), signal);
  }

  /** Like `recover`, for a caller with its own retries. The returned error is `Unavailable` if a new login or another member can help. */
  async streamFailed(thrown: unknown, origin: Origin | undefined, signal: AbortSignal): Promise<RequestError> {
    const error = this.#errorOf(thrown);
    if (origin !== undefined) this.#recordFailure(error, origin);
    const hasNewUser =
      origin && (await this.#changesUser(error, origin.credentials, wallNow() + this.timeoutMs, signal));
    return hasNewUser || this.#isRetryable(error) ? new RequestError("Unavailable", error.message) : error;
  }

  /** Whether the request failed only because of its token. The next request then logs in again. */
  renewsLogin(error: RequestError, credentials: Credentials): boolean {
    return OLD_TOKEN.has(error.reason) && this.#login.forget(credentials);
  }

  /** Whether the error is a denial that a new token does not cure. */
  isLastingDenial(error: RequestError): boolean {
    return !(OLD_TOKEN.has(error.reason) && this.#login.hasUser) && isDenial(error);
  }

  /** Ends all requests, watches and renewals of leases. */
  close(): void {
    this.#closed.abort();
    for (const queue of [...Object.values(this.#queues), this.#checks]) queue.close(clientClosed());
    this.#endpoints.close();
  }

  #newQueue(): RequestQueue<Outgoing> {
    return new RequestQueue((outgoing, deadline) => this.#send(outgoing, deadline));
  }

  async #send(outgoing: Outgoing, deadline: number): Promise<unknown> {
    const { rpc, bytes, signal, timeoutMs, writes, isRepeatable, needsNoLeader } = outgoing;
    outgoing.onStart?.();
    /** Whether a member may have carried out one of the attempts. */
    let mayBeApplied = false;
    /** The error of the previous attempt, if it explains a timeout of this one. */
    let refusal: RequestError | undefined;
    /** The function `user` may name another user each time. */
    let hasChangedUser = false;
    for (let attempt = 0; ; attempt++) {
      let origin: Origin | undefined;
      try {
        origin = this.#connected() ?? (await this.#connect(deadline, signal));
        const { endpoint, credentials } = origin;
        const metadata = needsNoLeader ? credentials.anyMember : credentials.withLeader;
        signal?.throwIfAborted();
        return await endpoint.call(rpc, bytes, { metadata, deadline, signal });
      } catch (thrown) {
        signal?.throwIfAborted();
        let error = this.#errorOf(thrown);
        if (origin !== undefined) {
          mayBeApplied ||= writes && mayBeCarriedOut(thrown);
          error = withMemberAddress(error, origin.endpoint.address, timeoutMs);
          this.#recordFailure(error, origin);
          if (!hasChangedUser && (await this.#changesUser(error, origin.credentials, deadline, signal))) {
            hasChangedUser = true;
            continue;
          }
        }
        if (error.code === "DeadlineExceeded") throw (mayBeApplied ? error : (refusal ?? error)).with({ mayBeApplied });
        const mayMove = isWithdrawal(error.message) && attempt < RETRIES_AFTER_WITHDRAWAL;
        const canRepeat = (isRepeatable || !mayBeApplied) && (mayMove || this.#isRetryable(error));
        if (!canRepeat || !(await waitForRetry(attempt, deadline, timeoutMs, signal)))
          throw error.with({ mayBeApplied });
        refusal = isStuck(error) ? error : undefined;
      }
    }
  }

  /** Returns undefined if no member is connected, or before the login. */
  #connected(): Origin | undefined {
    if (this.#closed.signal.aborted) throw clientClosed();
    const credentials = this.#login.current;
    const endpoint = credentials && this.#endpoints.connected();
    return endpoint && { endpoint, credentials };
  }

  async #connect(deadline: number, signal?: AbortSignal): Promise<Origin> {
    const endpoint = this.#endpoints.connected() ?? (await this.#endpoints.connect(deadline, signal));
    return { endpoint, credentials: this.#login.current ?? (await this.#logIn(endpoint, deadline, signal)) };
  }

  /** All requests wait for the same login, each with its own limits. The request itself has not been sent. */
  async #logIn(endpoint: Endpoint, deadline: number, signal: AbortSignal | undefined): Promise<Credentials> {
    try {
      return await beforeDeadline(this.#login.run(endpoint, this.timeoutMs, this.#closed.signal), deadline, signal);
    } catch (thrown) {
      signal?.throwIfAborted();
      if (thrown === LATE) {
        const silence = `no answer from ${endpoint.address} to the login`;
        throw this.#login.obstacle ?? new RequestError("DeadlineExceeded", silence);
      }
      const error = this.#errorOf(thrown);
      if (error.code === "Unavailable") this.#endpoints.avoid(endpoint);
      throw withMemberAddress(error, endpoint.address, this.timeoutMs);
    }
  }

  /** Whether the request was denied to a user whom the program has replaced since the login. */
  async #changesUser(
    error: RequestError,
    denied: Credentials,
    deadline: number,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    if (!isDenied(error) || !this.#login.expectsRenewal) return false;
    const asking = this.#login.changesUser(denied, this.#closed.signal);
    // At the deadline, the caller reports the denial.
    const hasChanged = await beforeDeadline(asking, deadline, signal).catch(() => false);
    signal?.throwIfAborted();
    return hasChanged;
  }

  /** An operator cannot change the cluster and the program's secret at the same moment. */
  #awaitsPassword(error: RequestError): boolean {
    return isFailedLogin(error) && this.#login.expectsRenewal;
  }

  #errorOf(thrown: unknown): RequestError {
    return this.#closed.signal.aborted ? clientClosed() : requestErrorOf(thrown);
  }

  /** Makes later requests log in again or use another member, if the error calls for it. */
  #recordFailure(error: RequestError, { endpoint, credentials }: Origin): void {
    if (this.renewsLogin(error, credentials)) return;
    if (error.code === "DeadlineExceeded") this.#login.doubt(credentials, endpoint, this.timeoutMs, this.closed);
    if (BROKEN_STREAM.has(error.code) || OF_ONE_MEMBER.has(error.reason)) this.#endpoints.avoid(endpoint);
  }

  /** Whether the same request can succeed with a new login, at another member or later. */
  #isRetryable(error: RequestError): boolean {
    const { code, reason } = error;
    if (this.#closed.signal.aborted || error instanceof UnknownHostsError) return false;
    if (OLD_TOKEN.has(reason)) return this.#login.hasUser;
    if (this.#awaitsPassword(error)) return true;
    // Only another member can answer.
    if (reason === "notSupportedForLearner" || isWithdrawal(error.message)) return this.endpoints.length > 1;
    return code === "Unavailable";
  }
}

/** A new connection may lead to a member that was replaced after the first reads of the check. */
async function checkOnOneConnection(endpoint: Endpoint, check: MemberCheck): Promise<void> {
  let hasChanged = false;
  const removeListener = endpoint.onChange(() => {
    hasChanged = true;
  });
  await check(endpoint).finally(removeListener);
  if (hasChanged) throw new RequestError("Unavailable", `the connection to ${endpoint.address} was lost`);
}

function checkedTimeout(timeoutMs: number): number {
  if (Number.isNaN(Number(timeoutMs)))
    throw new TypeError(`timeoutMs must be a number of milliseconds, not ${timeoutMs}`);
  return Number(timeoutMs);
}
