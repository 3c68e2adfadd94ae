import type { Env } from "../../../platform/env.ts";

/** A call that arrives this soon after its connection has been waiting for it. */
const WAITED_MS = 50;
/** Longer than the waiting room holds the connection of a client that was sent away. */
const LONGEST_GAP_MS = 1_600;
const ONE_RETURN_MS = 500;
const STRANDED_RETURNS = 3;
/** A stranded client keeps a connection for this time. A balancer may then have another member for it. */
const STAY_MS = 5_000;

export interface Return {
  /** The call has waited for this connection, like the calls before it. So its client has no other member to go to. */
  readonly isStranded: boolean;
  /** Each new connection would delay the serializable reads of a stranded client. */
  readonly keepsConnection: boolean;
}

/** Notices clients that bring their refused calls back. Connections do not identify their client, so all clients of a host count as one. */
export class ReturningCalls {
  readonly #env: Pick<Env, "now">;
  /** By host and method. The one that was continued last is at the end. */
  readonly #series = new Map<string, { readonly returns: number; readonly lastAt: number }>();

  constructor(env: Pick<Env, "now">) {
    this.#env = env;
  }

  /** Records the refusal of a call. */
  add({ host, connectedAt }: { readonly host: string; readonly connectedAt: number }, path: string): Return {
    const now = this.#env.now();
    for (const [key, { lastAt }] of this.#series) {
      if (now - lastAt <= LONGEST_GAP_MS) break;
      this.#series.delete(key);
    }
    const key = `${host}${path}`;
    const series = this.#series.get(key);
    const hasWaited = now - connectedAt <= WAITED_MS;
    // Calls that arrive together are one return.
    const isReturn = hasWaited && (series === undefined || now - series.lastAt > ONE_RETURN_MS);
    const returns = (series?.returns ?? 0) + (isReturn ? 1 : 0);
    const keepsReturning = returns >= STRANDED_RETURNS;
    if (isReturn || keepsReturning) {
      this.#series.delete(key);
      this.#series.set(key, { returns, lastAt: now });
    }
    return { isStranded: keepsReturning && hasWaited, keepsConnection: keepsReturning && now - connectedAt < STAY_MS };
  }
}
