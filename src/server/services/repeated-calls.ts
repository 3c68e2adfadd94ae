import { encode } from "../../../proto/codec.ts";
import type { CallContext, Rpc } from "../../api/rpc.ts";
import type { Env } from "../../platform/env.ts";

/** Requests with the same size and the same start count as equal. */
const sketchOf = (request: Buffer): string => `${request.length} ${request.toString("latin1", 0, 256)}`;

/**
 * Recognizes calls that come back after a refusal: the same method and request arrive on the same connection, with a deadline in the
 * same second. A client that sends equal requests in quick succession looks the same, unless each has its own timeout.
 */
export class RepeatedCalls {
  readonly #env: Pick<Env, "now">;
  readonly #longestGapMs: (sinceMs: number) => number;
  readonly #calls = new Map<string, { readonly firstAt: number; readonly dueAt: number }>();
  #sweepsAt = Number.NEGATIVE_INFINITY;

  /** A call that has kept coming back for `sinceMs` counts as new after a gap of more than `longestGapMs`. */
  constructor(env: Pick<Env, "now">, longestGapMs: (sinceMs: number) => number) {
    this.#env = env;
    this.#longestGapMs = longestGapMs;
  }

  /** Records a call, and returns for how long it has kept coming back. Returns undefined for a new call. */
  add({ peer, deadline }: CallContext, rpc: Rpc<unknown, unknown>, request?: unknown): number | undefined {
    const now = this.#env.now();
    if (now >= this.#sweepsAt) this.#sweep(now);
    const sketch = request === undefined ? "" : sketchOf(encode(rpc.request, request));
    const key = `${peer}${rpc.path} ${deadline && Math.round(deadline / 1000)} ${sketch}`;
    const known = this.#calls.get(key);
    const sinceMs = known !== undefined && now <= known.dueAt ? now - known.firstAt : undefined;
    this.#calls.set(key, { firstAt: now - (sinceMs ?? 0), dueAt: now + this.#longestGapMs(sinceMs ?? 0) });
    return sinceMs;
  }

  #sweep(now: number): void {
    for (const [key, { dueAt }] of this.#calls) if (now > dueAt) this.#calls.delete(key);
    this.#sweepsAt = now + this.#longestGapMs(0);
  }
}
