import type { Env } from "../../../platform/env.ts";
import { MAX_REPLICAS } from "../../config/join.ts";

/** In election timeouts. A replica calls the voters that it misses twice in each. */
const FORGET_AFTER = 10;

/**
 * The replicas that still have the timeline from before a restore of the voters. The new member list lacks them, so only their calls
 * show that they exist. They do not follow by themselves, because they may have later writes than the backup.
 */
export class LeftBehindReplicas {
  readonly #env: Pick<Env, "now">;
  readonly #forgetMs: number;
  /** By name. */
  readonly #calledAt = new Map<string, number>();

  constructor(env: Pick<Env, "now">, electionMs: number) {
    this.#env = env;
    this.#forgetMs = FORGET_AFTER * electionMs;
  }

  heard(name: string, isLeftBehind: boolean): void {
    this.#calledAt.delete(name);
    if (isLeftBehind && this.names().length < MAX_REPLICAS) this.#calledAt.set(name, this.#env.now());
  }

  names(): string[] {
    for (const [name, at] of this.#calledAt) if (this.#env.now() > at + this.#forgetMs) this.#calledAt.delete(name);
    return [...this.#calledAt.keys()];
  }
}
