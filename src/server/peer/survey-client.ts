import type { Env } from "../../platform/env.ts";
import type { PeerDialer } from "./dialer.ts";
import { PeerHttpClient } from "./http-client.ts";
import { DEFAULT_PEER_LIMITS } from "./limits.ts";
import type { PeerRequest, PeerResponse } from "./transport.ts";

/** Connections are reused only for this long, so that a changed DNS record or certificate takes effect. */
const REUSE_MS = 30_000;

interface Pool {
  readonly client: PeerHttpClient;
  readonly expiresAt: number;
  runningCalls: number;
}

/**
 * Calls peer URLs outside of Raft. A waiting member asks its peers several times a second, possibly for days, and a TLS handshake
 * costs far more than such a call. So connections are reused. Idle connections do not keep the process alive.
 */
export class SurveyClient {
  readonly #env: Env;
  readonly #dialer: PeerDialer;
  #pool: Pool | undefined;

  constructor(env: Env, dialer: PeerDialer) {
    this.#env = env;
    this.#dialer = dialer;
  }

  /** The request is repeated if the peer has closed a reused connection, so it must do no harm when it arrives twice. */
  async call(url: string, request: PeerRequest): Promise<PeerResponse> {
    if (this.#pool !== undefined && this.#env.now() >= this.#pool.expiresAt) this.closeConnections();
    this.#pool ??= this.#createPool();
    const pool = this.#pool;
    pool.runningCalls++;
    try {
      return await pool.client.call(url, { ...request, repeatable: true });
    } finally {
      pool.runningCalls--;
      if (pool !== this.#pool && pool.runningCalls === 0) pool.client.close();
    }
  }

  /** Closes the connections as soon as the running calls have ended. Later calls open new connections. */
  closeConnections(): void {
    if (this.#pool?.runningCalls === 0) this.#pool.client.close();
    this.#pool = undefined;
  }

  #createPool(): Pool {
    const { callSockets, responseBytes } = DEFAULT_PEER_LIMITS;
    const sockets = { perHost: callSockets, total: Number.POSITIVE_INFINITY, kept: true };
    const client = new PeerHttpClient(this.#env, responseBytes, this.#dialer, sockets);
    return { client, expiresAt: this.#env.now() + REUSE_MS, runningCalls: 0 };
  }
}
