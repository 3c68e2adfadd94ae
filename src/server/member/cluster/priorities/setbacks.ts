import type { Env } from "../../../../platform/env.ts";

const MAX_DOUBLINGS = 7;
/** In election timeouts. It is well above the longest wait, so a member that keeps failing keeps that wait. */
const FORGOTTEN_AFTER = 1_800;

/**
 * Counts how often each member has lost the leadership, or has failed to take it. Every member counts the losses of the others. So
 * the count survives the restarts of a member that flaps, and each of its successors knows the count.
 */
export class Setbacks {
  readonly #env: Pick<Env, "now">;
  readonly #electionMs: number;
  readonly #records = new Map<bigint, { readonly count: number; readonly at: number }>();

  constructor(env: Pick<Env, "now">, electionMs: number) {
    this.#env = env;
    this.#electionMs = electionMs;
  }

  add(id: bigint): void {
    this.#records.set(id, { count: this.countOf(id) + 1, at: this.#env.now() });
  }

  countOf(id: bigint): number {
    return this.#records.get(id)?.count ?? 0;
  }

  forgetOld(): void {
    const oldest = this.#env.now() - FORGOTTEN_AFTER * this.#electionMs;
    for (const [id, { at }] of this.#records) if (at < oldest) this.#records.delete(id);
  }

  /** Whether a member has been able to lead for long enough since its last setback. Each setback doubles the wait of `elections` timeouts. */
  hasWaited(id: bigint, ableMs: number, elections: number): boolean {
    const sinceSetbackMs = this.#env.now() - (this.#records.get(id)?.at ?? Number.NEGATIVE_INFINITY);
    const factor = 2 ** Math.min(this.countOf(id), MAX_DOUBLINGS);
    return Math.min(ableMs, sinceSetbackMs) >= factor * elections * this.#electionMs;
  }
}
