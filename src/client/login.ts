import { rpcs } from "../../proto/generated/services.ts";
import { pause } from "../platform/abortable.ts";
import { steadyNow, wallNow } from "../platform/timers.ts";
import { inBackground } from "./background.ts";
import type { Metadata } from "./channel.ts";
import { isFailedLogin } from "./denials.ts";
import { type Endpoint, encodeRequest } from "./endpoint.ts";
import { functionError, resultOf } from "./option-function.ts";
import { type RequestError, requestErrorOf } from "./request-error.ts";

export interface User {
  readonly name: string;
  readonly password: string;
}

/** The metadata of requests: the token of the user, and whether the member must know a leader. */
export interface Credentials {
  /** A member without a leader refuses the request at once. */
  readonly withLeader: Metadata;
  readonly anyMember: Metadata;
  /** The user who has logged in. */
  readonly name?: string;
}

const ANONYMOUS = credentialsOf(undefined);

/** The pauses after failed logins. Each check of a password is expensive, and all requests and watches of a client ask for one. */
const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 1_000;
/** Timeouts usually have other causes than the token, so they rarely cause a login. */
const DOUBT_EVERY_MS = 10_000;

interface Failure {
  readonly error: RequestError;
  readonly at: number;
  readonly pauseMs: number;
}

/** Logs in once for all requests, and again when a member no longer accepts the token. */
export class Login {
  readonly #user: User | (() => unknown) | undefined;
  #current: Credentials | undefined;
  #running: Promise<Credentials> | undefined;
  #asking: Promise<User> | undefined;
  #hasLoggedIn = false;
  #doubtedAt = Number.NEGATIVE_INFINITY;
  /** Of the latest login, if its credentials were wrong. */
  #failure: Failure | undefined;

  constructor(user: User | (() => unknown) | undefined) {
    this.#user = user;
    if (user === undefined) this.#current = ANONYMOUS;
  }

  /** Undefined before the login. */
  get current(): Credentials | undefined {
    return this.#current;
  }

  get hasUser(): boolean {
    return this.#user !== undefined;
  }

  /** Whether a failed login may only mean that the new password has not reached the program yet. */
  get expectsRenewal(): boolean {
    return this.#hasLoggedIn && typeof this.#user === "function";
  }

  /** Why the running login takes long, unless it only waits for a member. */
  get obstacle(): RequestError | undefined {
    return this.#failure?.error ?? (this.#asking && functionError("user", "has not returned yet"));
  }

  /** Rejects with a CallError or a RequestError. Calls at the same time share a login. */
  async run(endpoint: Endpoint, timeoutMs: number, closed: AbortSignal): Promise<Credentials> {
    this.#running ??= inBackground(() => this.#attempt(endpoint, timeoutMs, closed)).finally(() => {
      this.#running = undefined;
    });
    this.#current = await this.#running;
    return this.#current;
  }

  /** Makes the next request log in again. Returns false if the client has no user. */
  forget(refused: Credentials): boolean {
    if (this.#user === undefined) return false;
    if (this.#current === refused) this.#current = undefined;
    return true;
  }

  /**
   * Logs in again in the background, after a request has timed out. A simple token contains an index of the log, and etcd waits until it
   * has applied that index. After a restore, that may never happen. If the login fails, the token stays in use.
   */
  doubt(used: Credentials, endpoint: Endpoint, timeoutMs: number, closed: AbortSignal): void {
    if (used !== this.#current || used.name === undefined || steadyNow() - this.#doubtedAt < DOUBT_EVERY_MS) return;
    this.#doubtedAt = steadyNow();
    this.run(endpoint, timeoutMs, closed).catch(() => undefined);
  }

  /** Whether the program now names another user than the one who was denied. The next request then logs in again. */
  async changesUser(denied: Credentials, closed: AbortSignal): Promise<boolean> {
    if (typeof this.#user !== "function" || denied.name === undefined) return false;
    // If the function fails, the caller reports the denial, and the present token stays in use.
    const { name } = await this.#ask(this.#user, closed).catch(() => denied);
    return name !== denied.name && this.forget(denied);
  }

  #ask(given: () => unknown, closed: AbortSignal): Promise<User> {
    this.#asking ??= resultOf("user", given, closed)
      .then(checkedUser)
      .finally(() => {
        this.#asking = undefined;
      });
    return this.#asking;
  }

  async #attempt(endpoint: Endpoint, timeoutMs: number, closed: AbortSignal): Promise<Credentials> {
    const [given, last] = [this.#user, this.#failure];
    if (given === undefined) return ANONYMOUS;
    if (last !== undefined) await pause(Math.max(0, last.at + last.pauseMs - steadyNow()), closed);
    try {
      const user = typeof given === "function" ? await this.#ask(given, closed) : given;
      const credentials = await this.#authenticate(endpoint, user, wallNow() + timeoutMs);
      this.#hasLoggedIn = true;
      this.#failure = undefined;
      return credentials;
    } catch (thrown) {
      const error = requestErrorOf(thrown);
      const pauseMs = last === undefined ? FIRST_PAUSE_MS : Math.min(2 * last.pauseMs, LONGEST_PAUSE_MS);
      // Before the first success, nothing repeats a failed login by itself.
      this.#failure = this.#hasLoggedIn && isFailedLogin(error) ? { error, at: steadyNow(), pauseMs } : undefined;
      throw thrown;
    }
  }

  async #authenticate(endpoint: Endpoint, user: User, deadline: number): Promise<Credentials> {
    try {
      // A login needs a leader. With this metadata, a member without one fails the request at once.
      const plan = { metadata: ANONYMOUS.withLeader, deadline };
      const { token } = await endpoint.call(rpcs.AuthAuthenticate, encodeRequest(rpcs.AuthAuthenticate, user), plan);
      return { ...credentialsOf(token), name: user.name };
    } catch (error) {
      // As with etcd's own clients, credentials are not an error while authentication is disabled.
      if (requestErrorOf(error).reason === "authNotEnabled") return ANONYMOUS;
      throw error;
    }
  }
}

function checkedUser(result: unknown): User {
  const { name, password } = Object(result) as Record<keyof User, unknown>;
  if (typeof name === "string" && name !== "" && typeof password === "string" && password !== "") {
    return { name, password };
  }
  throw functionError("user", "must return { name, password }, with two strings that are not empty");
}

function credentialsOf(token: string | undefined): Credentials {
  const anyMember: Metadata = token === undefined ? {} : { token };
  return { withLeader: { ...anyMember, hasleader: "true" }, anyMember };
}
