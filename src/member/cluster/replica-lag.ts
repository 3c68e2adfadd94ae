import { hasSilentLeader } from "../../../raft/election.ts";
import { NONE } from "../../../raft/types.ts";
import { PATIENT } from "../../api/call-limits.ts";
import type { Replica } from "../../replica/replica.ts";

/**
 * Tells a member with the role `replica` how old its state may be. Heartbeats do not show that, because they also reach a member
 * that is far behind. So the member makes a linearizable read once per election timeout.
 */
export class ReplicaLag {
  readonly #replica: Replica;
  #currentAt: number | undefined;
  #asksAt = Number.NEGATIVE_INFINITY;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** The state has every write that was acknowledged this long ago. Undefined for other roles, and until the first read after a start. */
  get ms(): number | undefined {
    if (!this.#replica.hasReplicaRole || this.#currentAt === undefined) return undefined;
    return Math.ceil(this.#replica.env.now() - this.#currentAt);
  }

  /** Called once per heartbeat interval. */
  check(): void {
    const { hasReplicaRole, raft, role, env, enqueue } = this.#replica;
    if (!hasReplicaRole) this.#currentAt = undefined;
    // A voter notices the loss of its leader by campaigning. The clients of a replica must learn of it too.
    else if (hasSilentLeader(raft)) enqueue({ kind: "gone", node: role.leader });
    else if (role.leader !== NONE && env.now() >= this.#asksAt) void this.#read();
  }

  async #read(): Promise<void> {
    const { env, log, config, reads } = this.#replica;
    const askedAt = env.now();
    this.#asksAt = Number.POSITIVE_INFINITY;
    try {
      await reads.barrier(PATIENT);
      this.#currentAt = askedAt;
    } catch (error) {
      log.debug({ error: String(error) }, "could not confirm that this replica is up to date");
    }
    this.#asksAt = askedAt + config.electionMs;
  }
}
