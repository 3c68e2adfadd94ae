import type { Timer } from "../../../platform/env.ts";
import type { Scope } from "../../replication/scope.ts";

interface Login {
  readonly user: string;
  /** The last tick in which the token was used. */
  usedAt: number;
}

/** The clock of the tokens, like that of etcd. So a request need not read the time, and a token ends up to a tick late. */
const TICK_MS = 1_000;

/** Tokens may take this share of the heap. Beyond it, those that were unused for longest end early, and their clients log in again. */
const HEAP_SHARE = 1 / 16;
/** With more, ending all tokens of a user would hold up other requests. */
const MAX_BYTES = 64 << 20;
/** Finding the oldest entry of a map passes all deleted ones, so many tokens end together. */
const KEPT_SHARE = 15 / 16;
const LOGIN_BYTES = 192;

const bytesOf = (token: string, user: string): number => LOGIN_BYTES + 2 * (token.length + user.length);

/** The tokens of `--auth-token=simple`: random text that every member remembers when it applies the login. */
export class SimpleTokens {
  readonly #scope: Scope;
  readonly #ttlTicks: number;
  /** In the order of their last use. */
  readonly #logins = new Map<string, Login>();
  readonly #maxBytes: number;
  #bytes = 0;
  #now = 0;
  #timer: Timer | undefined;

  constructor(scope: Scope, ttlMs: number, heapBytes = Number.POSITIVE_INFINITY) {
    this.#maxBytes = Math.min(MAX_BYTES, heapBytes * HEAP_SHARE);
    this.#scope = scope;
    this.#ttlTicks = Math.ceil(ttlMs / TICK_MS);
  }

  add(token: string, user: string): void {
    this.#remove(token);
    this.#bytes += bytesOf(token, user);
    if (this.#bytes > this.#maxBytes) this.#removeOldest();
    this.#logins.set(token, { user, usedAt: this.#now });
    this.#timer ??= this.#scope.after(TICK_MS, () => this.#tick());
  }

  has(token: string): boolean {
    return this.#logins.has(token);
  }

  /** A used token gets its full time again. Returns undefined if the token is unknown or has expired. */
  userOf(token: string): string | undefined {
    const login = this.#logins.get(token);
    if (login === undefined) return undefined;
    if (login.usedAt !== this.#now) this.add(token, login.user);
    return login.user;
  }

  removeUser(user: string): void {
    for (const [token, login] of this.#logins) if (login.user === user) this.#remove(token);
  }

  clear(): void {
    this.#logins.clear();
    this.#bytes = 0;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #remove(token: string): void {
    const login = this.#logins.get(token);
    if (login === undefined) return;
    this.#logins.delete(token);
    this.#bytes -= bytesOf(token, login.user);
  }

  #removeOldest(): void {
    for (const token of this.#logins.keys()) {
      if (this.#bytes <= this.#maxBytes * KEPT_SHARE) return;
      this.#remove(token);
    }
  }

  #tick(): void {
    this.#now++;
    for (const [token, { usedAt }] of this.#logins) {
      if (this.#now - usedAt <= this.#ttlTicks) break;
      this.#remove(token);
    }
    this.#timer = this.#logins.size === 0 ? undefined : this.#scope.after(TICK_MS, () => this.#tick());
  }
}
