import { isMajority } from "../../../../raft/quorum.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { askService } from "./service-questions.ts";

/** In election timeouts. */
const POLL_INTERVAL = 0.25;

/** Finds out, during one period without progress, whether the clients of this member would fare better at another one. */
export class OtherVoters {
  readonly #replicator: Replicator;
  readonly #known = new Map<bigint, "serves" | "does not serve" | "unknown">();
  readonly #asksAt = new Map<bigint, number>();

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
  }

  /** True if a voter says that it serves, or if enough voters for a majority give no answer. */
  get mayServe(): boolean {
    const { voters } = this.#replicator.raft;
    return this.doServe || isMajority(this.silent.length, voters.length);
  }

  get doServe(): boolean {
    return this.#replicator.raft.voters.some((id) => this.#known.get(id) === "serves");
  }

  answers(id: bigint): boolean {
    return this.#known.get(id) !== "unknown";
  }

  get silent(): bigint[] {
    return this.#replicator.raft.voters.filter((id) => this.#known.get(id) === "unknown");
  }

  poll(): void {
    const { env, raft, memberId } = this.#replicator;
    for (const id of raft.voters) if (id !== memberId && env.now() >= (this.#asksAt.get(id) ?? 0)) void this.#ask(id);
  }

  async #ask(id: bigint): Promise<void> {
    const { env, config } = this.#replicator;
    this.#asksAt.set(id, Number.POSITIVE_INFINITY);
    const answer = await askService(this.#replicator, id);
    if (answer === "unknown" || answer === "foreign") this.#known.set(id, "unknown");
    else this.#known.set(id, answer !== "down" && answer.serves ? "serves" : "does not serve");
    this.#asksAt.set(id, env.now() + POLL_INTERVAL * config.electionMs);
  }
}
