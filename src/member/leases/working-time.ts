import type { Env } from "../../platform/env.ts";

/**
 * A clock that stands still while the member cannot answer renewals, for example during SIGSTOP or the migration of a virtual
 * machine. Renewals then wait unread. If no other member took over, their leases must not expire when this one goes on.
 */
export class WorkingTime implements Pick<Env, "now" | "scheduler"> {
  readonly #clock: Env;
  readonly #env: Env;
  readonly #allowedMs: number;
  #awakeAt: number;
  #lostMs = 0;

  /** Follows `clock`, but for at most `allowedMs` of `env` after each call of `awake`. */
  constructor(clock: Env, env: Env, allowedMs: number) {
    this.#clock = clock;
    this.#env = env;
    this.#allowedMs = allowedMs;
    this.#awakeAt = env.now();
  }

  awake(): void {
    const now = this.#env.now();
    this.#lostMs += this.#excessAt(now);
    this.#awakeAt = now;
  }

  now(): number {
    // A pause between two readings of the same clock would make the result jump by the length of that pause.
    const now = this.#env.now();
    return (this.#clock === this.#env ? now : this.#clock.now()) - this.#lostMs - this.#excessAt(now);
  }

  get scheduler(): Env["scheduler"] {
    return this.#env.scheduler;
  }

  #excessAt(now: number): number {
    return Math.max(0, now - this.#awakeAt - this.#allowedMs);
  }
}
