import type { Env } from "../../../platform/env.ts";

/** Longer than the waiting room holds the connection of a client that was sent away. */
const LONGEST_GAP_MS = 1_500;
const STRANDED_AFTER_MS = 2_000;

/**
 * Notices a client that has no other member to go to. Such a client brings a refused call back as soon as it has a connection.
 * Connections do not identify their client, so all clients of a host count as one.
 */
export class ReturningCalls {
  readonly #env: Pick<Env, "now">;
  /** By host and method. The one that was refused last is at the end. */
  readonly #series = new Map<string, { readonly firstAt: number; readonly lastAt: number }>();

  constructor(env: Pick<Env, "now">) {
    this.#env = env;
  }

  /** Records a refusal, and returns whether its client is stranded. */
  add(host: string, path: string): boolean {
    const now = this.#env.now();
    for (const [key, { lastAt }] of this.#series) {
      if (now - lastAt <= LONGEST_GAP_MS) break;
      this.#series.delete(key);
    }
    const key = `${host}${path}`;
    const firstAt = this.#series.get(key)?.firstAt ?? now;
    this.#series.delete(key);
    this.#series.set(key, { firstAt, lastAt: now });
    return now - firstAt >= STRANDED_AFTER_MS;
  }
}
