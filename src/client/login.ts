import { rpcs } from "../../proto/generated/services.ts";
import type { Metadata } from "./channel.ts";
import { type Endpoint, encodeRequest } from "./endpoint.ts";
import { requestErrorOf } from "./request-error.ts";
import { wallNow } from "./timers.ts";

export interface User {
  readonly name: string;
  readonly password: string;
}

/** The metadata of requests: the token of the user, and whether the member must know a leader. */
export interface Credentials {
  /** A member without a leader refuses the request at once. */
  readonly withLeader: Metadata;
  readonly anyMember: Metadata;
}

const ANONYMOUS = credentialsOf(undefined);

/** Logs in once for all requests, and again when a member no longer accepts the token. */
export class Login {
  readonly #user: User | undefined;
  #current: Credentials | undefined;
  #running: Promise<Credentials> | undefined;

  constructor(user: User | undefined) {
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

  /** Rejects with a CallError. Calls at the same time share a login. */
  async run(endpoint: Endpoint, timeoutMs: number): Promise<Credentials> {
    this.#running ??= this.#authenticate(endpoint, wallNow() + timeoutMs).finally(() => {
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

  async #authenticate(endpoint: Endpoint, deadline: number): Promise<Credentials> {
    if (this.#user === undefined) return ANONYMOUS;
    try {
      // A login needs a leader. With this metadata, a member without one fails the request at once.
      const plan = { metadata: ANONYMOUS.withLeader, deadline };
      const { token } = await endpoint.call(
        rpcs.AuthAuthenticate,
        encodeRequest(rpcs.AuthAuthenticate, this.#user),
        plan,
      );
      return credentialsOf(token);
    } catch (error) {
      // As with etcd's own clients, credentials are not an error while authentication is disabled.
      if (requestErrorOf(error).reason === "authNotEnabled") return ANONYMOUS;
      throw error;
    }
  }
}

function credentialsOf(token: string | undefined): Credentials {
  const anyMember: Metadata = token === undefined ? {} : { token };
  return { withLeader: { ...anyMember, hasleader: "true" }, anyMember };
}
