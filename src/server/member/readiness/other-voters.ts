import { isMajority } from "../../../../raft/quorum.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { askWhetherServes, SERVES } from "./readiness-questions.ts";

/** Finds out, during one period without progress, whether the clients of this member would fare better at another one. */
export class OtherVoters {
  readonly #replicator: Replicator;
  readonly #known = new Map<bigint, "serves" | "does not serve" | "unsupported" | "unknown">();
  /** The time at which the last question to a voter times out. The voter then counts as silent, or is asked again. */
  readonly #dueAt = new Map<bigint, number>();
  readonly #unanswered = new Set<bigint>();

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

  /** A member of etcd answers too, although it does not say whether it serves. */
  answers(id: bigint): boolean {
    return this.#known.get(id) !== "unknown";
  }

  get silent(): bigint[] {
    return this.#replicator.raft.voters.filter((id) => !this.answers(id) || this.#known.get(id) === "unsupported");
  }

  poll(): void {
    const { env, raft, memberId } = this.#replicator;
    for (const id of raft.voters) {
      if (id === memberId || env.now() < (this.#dueAt.get(id) ?? 0)) continue;
      if (this.#unanswered.has(id)) this.#known.set(id, "unknown");
      else void this.#ask(id);
    }
  }

  async #ask(id: bigint): Promise<void> {
    const { env, config, role } = this.#replicator;
    const timeoutMs = SERVES.timeoutMs(config.electionMs);
    this.#dueAt.set(id, env.now() + timeoutMs);
    this.#unanswered.add(id);
    // The link to a leader that is heard may be full, and each new attempt would add a TLS handshake to it.
    const patienceMs = id === role.leader ? requestTimeoutMs(config) : timeoutMs;
    const answer = await askWhetherServes(this.#replicator, id, patienceMs);
    this.#unanswered.delete(id);
    if (answer === "unknown" || answer === "foreign") this.#known.set(id, "unknown");
    else if (answer === "unsupported") this.#known.set(id, answer);
    else this.#known.set(id, answer !== "down" && answer.serves ? "serves" : "does not serve");
  }
}
