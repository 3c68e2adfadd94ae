import type { ClientDuplexStream, ClientReadableStream } from "@grpc/grpc-js";
import { abortable, LONGEST_TIMER_MS, pause } from "./abortable.ts";
import type { Endpoint } from "./endpoint.ts";
import type { Endpoints } from "./endpoints.ts";
import type { UnaryRpc } from "./grpc-client.ts";
import type { Credentials, Login } from "./login.ts";
import { type Reason, RequestError, requestErrorOf } from "./request-error.ts";

export interface CallOptions {
  /** Ends the request. It rejects with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
  /** Default: that of the client. */
  readonly timeoutMs?: number | undefined;
}

interface CallKind extends CallOptions {
  /** The request may be sent again although a member may have carried it out. */
  readonly isRepeatable?: boolean;
  /** Members without a leader can answer. */
  readonly needsNoLeader?: boolean;
}

/** Where a request was sent, and as whom. */
export interface Origin {
  readonly endpoint: Endpoint;
  readonly credentials: Credentials;
}

/** An open stream in both directions. */
export interface OpenStream<Request, Response> extends Origin {
  readonly call: ClientDuplexStream<Request, Response>;
}

/**
 * The member no longer knows the token, the permissions have changed since the login, or authentication was enabled after
 * it.
 */
const OLD_TOKEN: ReadonlySet<Reason | undefined> = new Set(["invalidAuthToken", "oldAuthRevision", "userEmpty"]);

/** A stream ends with these when its member stops, loses its leader or is out of reach. Another member can continue. */
const BROKEN_STREAM = new Set(["Unavailable", "Internal", "Canceled", "DeadlineExceeded"]);

const FIRST_PAUSE_MS = 20;
const LONGEST_PAUSE_MS = 1_000;
/** The time that is left for the last attempt of a request, but at most a fifth of its timeout. */
const LAST_ATTEMPT_MS = 500;

/**
 * Sends requests to a cluster. A request goes to another member if the first cannot be reached or has no leader. If it may
 * have been carried out, it is repeated only if its caller allows that.
 */
export class Connection {
  readonly #endpoints: Endpoints;
  readonly #login: Login;
  /** For requests that have no limit of their own. */
  readonly timeoutMs: number;
  readonly #closed = new AbortController();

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
  async call<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    { signal, timeoutMs = this.timeoutMs, isRepeatable = false, needsNoLeader = false }: CallKind = {},
  ): Promise<Response> {
    const deadline = Date.now() + timeoutMs;
    /** Whether a member may have carried out an earlier attempt. */
    let mayBeApplied = false;
    for (let attempt = 0; ; attempt++) {
      let origin: Origin | undefined;
      try {
        origin = this.#connected() ?? (await this.#connect(deadline, signal));
        const { endpoint, credentials } = origin;
        const metadata = needsNoLeader ? credentials.anyMember : credentials.withLeader;
        signal?.throwIfAborted();
        return await endpoint.call(rpc, request, { metadata, deadline, signal });
      } catch (thrown) {
        signal?.throwIfAborted();
        const error = this.#errorOf(thrown);
        mayBeApplied ||= error.mayBeApplied;
        if (origin !== undefined) this.#learnFrom(error, origin);
        const canRepeat = isRepeatable || !error.mayBeApplied;
        const goesOn = canRepeat && this.#canPass(error) && (await pauseToRepeat(attempt, deadline, timeoutMs, signal));
        if (!goesOn) throw error.with({ mayBeApplied });
      }
    }
  }

  /** Calls one member. Repeats the request only after a new login, and while the member has no leader that it needs. */
  async callAt<Request, Response>(
    endpoint: Endpoint,
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    { signal, timeoutMs = this.timeoutMs, needsNoLeader = true }: Omit<CallKind, "isRepeatable"> = {},
  ): Promise<Response> {
    return await this.#untilLeader(timeoutMs, signal, async (deadline) => {
      for (let attempt = 0; ; attempt++) {
        signal?.throwIfAborted();
        const credentials = this.#login.current ?? (await this.#logIn(endpoint, deadline, signal));
        const metadata = needsNoLeader ? credentials.anyMember : credentials.withLeader;
        try {
          return await endpoint.call(rpc, request, { metadata, deadline, signal });
        } catch (thrown) {
          signal?.throwIfAborted();
          const error = this.#errorOf(thrown);
          if (attempt > 0 || !this.renewsLogin(error, credentials)) throw error;
        }
      }
    });
  }

  /** Resolves when a member is connected and the user has logged in. Requests do this by themselves. */
  async ready(signal?: AbortSignal): Promise<Origin> {
    return (
      this.#connected() ??
      (await this.#untilLeader(this.timeoutMs, signal, (deadline) => this.#connect(deadline, signal)))
    );
  }

  /** Opens a stream in both directions at a member that has a leader. It ends when the member loses its leader. */
  async open<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    signal?: AbortSignal,
  ): Promise<OpenStream<Request, Response>> {
    const origin = this.#connected() ?? (await this.ready(signal));
    const { endpoint, credentials } = origin;
    return { ...origin, call: endpoint.open(rpc, { metadata: credentials.withLeader }) };
  }

  /** Calls a method that answers with a stream. */
  async read<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    signal?: AbortSignal,
  ): Promise<Origin & { readonly call: ClientReadableStream<Response> }> {
    const origin = this.#connected() ?? (await this.ready(signal));
    const { endpoint, credentials } = origin;
    return { ...origin, call: endpoint.read(rpc, request, { metadata: credentials.anyMember }) };
  }

  /**
   * Waits before a broken stream is opened again, longer after each attempt, and uses another member for it. Rejects with
   * the error if another stream would end in the same way. `origin`: of the stream, if it was opened.
   */
  async recover(thrown: unknown, origin: Origin | undefined, attempt: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    const error = this.#errorOf(thrown);
    if (origin !== undefined) this.#learnFrom(error, origin);
    if (this.#closed.signal.aborted || (!BROKEN_STREAM.has(error.code) && !this.#canPass(error))) throw error;
    await pause(pauseAfter(attempt), signal);
  }

  /** Whether the request failed only because of its token. The next request then logs in again. */
  renewsLogin(error: RequestError, credentials: Credentials): boolean {
    return OLD_TOKEN.has(error.reason) && this.#login.forget(credentials);
  }

  /** Ends all requests, watches and renewals of leases. */
  close(): void {
    this.#closed.abort();
    this.#endpoints.close();
  }

  /** Returns undefined if no member is connected, or before the login. */
  #connected(): Origin | undefined {
    if (this.#closed.signal.aborted) throw new RequestError("Canceled", CLOSED);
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
    const timeout = AbortSignal.timeout(Math.min(Math.max(0, deadline - Date.now()), LONGEST_TIMER_MS));
    try {
      const login = this.#login.run(endpoint, this.timeoutMs);
      return await abortable(login, signal === undefined ? timeout : AbortSignal.any([signal, timeout]));
    } catch (thrown) {
      signal?.throwIfAborted();
      if (timeout.aborted) throw new RequestError("DeadlineExceeded", "the login took too long");
      const error = this.#errorOf(thrown);
      if (error.code === "Unavailable") this.#endpoints.avoid(endpoint);
      throw error.with({ mayBeApplied: false });
    }
  }

  /** Repeats `run` while it fails because there is no leader. */
  async #untilLeader<Result>(
    timeoutMs: number,
    signal: AbortSignal | undefined,
    run: (deadline: number) => Promise<Result>,
  ): Promise<Result> {
    const deadline = Date.now() + timeoutMs;
    for (let attempt = 0; ; attempt++) {
      try {
        return await run(deadline);
      } catch (error) {
        const hasNoLeader = error instanceof RequestError && error.reason === "noLeader";
        if (!hasNoLeader || !(await pauseToRepeat(attempt, deadline, timeoutMs, signal))) throw error;
      }
    }
  }

  #errorOf(thrown: unknown): RequestError {
    const error = requestErrorOf(thrown);
    if (!this.#closed.signal.aborted) return error;
    return new RequestError("Canceled", CLOSED, error.mayBeApplied);
  }

  /** Later requests use another login or another member. */
  #learnFrom(error: RequestError, { endpoint, credentials }: Origin): void {
    if (this.renewsLogin(error, credentials)) return;
    if (BROKEN_STREAM.has(error.code) || error.reason === "notSupportedForLearner") this.#endpoints.avoid(endpoint);
  }

  /** Whether the same request can succeed with a new login, at another member or later. */
  #canPass({ code, reason }: RequestError): boolean {
    if (this.#closed.signal.aborted) return false;
    if (OLD_TOKEN.has(reason)) return this.#login.hasUser;
    if (reason === "notSupportedForLearner") return this.endpoints.length > 1;
    return code === "Unavailable";
  }
}

const CLOSED = "the client is closed";

/**
 * Waits for the next attempt. Returns false, at the deadline, if too little time is left for one: its timeout would replace
 * the reason for which the earlier ones failed.
 */
async function pauseToRepeat(
  attempt: number,
  deadline: number,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  const spareMs = deadline - Math.min(LAST_ATTEMPT_MS, timeoutMs / 5) - Date.now();
  await pause(spareMs > 0 ? Math.min(pauseAfter(attempt), spareMs) : Math.max(0, deadline - Date.now()), signal);
  return spareMs > 0;
}

/** Random, so that clients that failed together do not return together. */
function pauseAfter(attempt: number): number {
  return Math.min(FIRST_PAUSE_MS * 2 ** attempt, LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2);
}
