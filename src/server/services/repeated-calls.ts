import { encode } from "../../../proto/codec.ts";
import type { CallContext, Rpc } from "../../api/rpc.ts";
import type { Env } from "../../platform/env.ts";

/** Requests with the same size and the same start count as equal. */
const sketchOf = (request: Buffer): string => `${request.length} ${request.toString("latin1", 0, 256)}`;

/**
 * Recognizes calls that come back after a refusal: the same method and request arrive on the same connection. A client that sends
 * equal requests in quick succession looks the same.
 */
export class RepeatedCalls {
  readonly #env: Pick<Env, "now">;
  readonly #longestGapMs: number;
  /** The call that has arrived last is at the end. */
  readonly #calls = new Map<string, { readonly firstAt: number; readonly lastAt: number }>();

  /** A call that comes back after more than `longestGapMs` counts as new. */
  constructor(env: Pick<Env, "now">, longestGapMs: number) {
    this.#env = env;
    this.#longestGapMs = longestGapMs;
  }

  /** Records a call, and returns for how long it has kept coming back. Returns undefined for a new call. */
  add({ peer }: CallContext, rpc: Rpc<unknown, unknown>, request?: unknown): number | undefined {
    const now = this.#env.now();
    for (const [key, { lastAt }] of this.#calls) {
      if (now - lastAt <= this.#longestGapMs) break;
      this.#calls.delete(key);
    }
    const key = `${peer}${rpc.path} ${request === undefined ? "" : sketchOf(encode(rpc.request, request))}`;
    const known = this.#calls.get(key);
    this.#calls.delete(key);
    this.#calls.set(key, { firstAt: known?.firstAt ?? now, lastAt: now });
    return known && now - known.firstAt;
  }
}
