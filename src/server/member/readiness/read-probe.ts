import { lastIndex } from "../../../../raft/log.ts";
import { NONE } from "../../../../raft/types.ts";
import { PATIENT } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import type { Replicator } from "../../replication/replicator.ts";

/**
 * Makes a linearizable read once per election timeout. It shows that this member reaches a leader, that the leader has a majority,
 * and that entries arrive here. Heartbeats show less, because they also reach a member that is far behind.
 */
export class ReadProbe {
  /** How long this member has been without a leader, or has waited for its answer or entries, since the last read succeeded. */
  waitedMs = 0;
  /** How long reads have waited for the apply since the last one succeeded, not counting the time within one large entry. */
  backlogMs = 0;
  /** For how long the log has had uncommitted entries, and none was committed. Reads succeed meanwhile, but writes do not. */
  uncommittedMs = 0;
  /**
   * For how long the member has waited for a read or its disk, and has applied nothing. An apply counts only if the leader has
   * answered the read, because entries also reach a member that cannot send.
   */
  standstillMs = 0;
  leaderKnownMs = 0;
  readonly #replicator: Replicator;
  #currentAt: number | undefined;
  #asksAt = Number.NEGATIVE_INFINITY;
  #isReading = false;
  #isAnswered = true;
  /** The last entry that could be applied at the previous tick. */
  #applicable = 0;
  #appliedAtTick = 0;
  #commitAtTick = 0;

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
  }

  /** The state has every write that was acknowledged this long ago. Undefined until the first read after a start. */
  get lagMs(): number | undefined {
    return this.#currentAt === undefined ? undefined : Math.ceil(this.#replicator.env.now() - this.#currentAt);
  }

  ticked(elapsedMs: number): void {
    const { role, machine, raft, fitness } = this.#replicator;
    const isApplying = machine.appliedIndex < this.#applicable;
    this.#applicable = Math.min(raft.log.commit, raft.log.stable);
    const isInLongEntry = machine.isInEntry && machine.appliedIndex === this.#appliedAtTick;
    const hasApplied = machine.isInEntry || machine.appliedIndex !== this.#appliedAtTick;
    const hasAnswer = role.leader !== NONE && this.#isAnswered;
    const isWaiting = this.#isReading || fitness.diskMs > 0;
    this.standstillMs = hasAnswer && (hasApplied || !isWaiting) ? 0 : this.standstillMs + elapsedMs;
    this.#appliedAtTick = machine.appliedIndex;
    if (this.#isReading && isApplying && !isInLongEntry) this.backlogMs += elapsedMs;
    const awaitsCommit = raft.log.commit === this.#commitAtTick && raft.log.commit < lastIndex(raft.log);
    this.#commitAtTick = raft.log.commit;
    this.uncommittedMs = awaitsCommit ? this.uncommittedMs + elapsedMs : 0;
    this.leaderKnownMs += elapsedMs;
    if (role.leader === NONE || (this.#isReading && !isApplying)) this.waitedMs += elapsedMs;
    this.#readIfDue();
  }

  leaderChanged(): void {
    this.leaderKnownMs = 0;
    this.#asksAt = Number.NEGATIVE_INFINITY;
    this.#readIfDue();
  }

  #readIfDue(): void {
    const { env, role } = this.#replicator;
    if (role.leader !== NONE && !this.#isReading && env.now() >= this.#asksAt) void this.#read();
  }

  async #read(): Promise<void> {
    const { env, log, config, reads } = this.#replicator;
    const askedAt = env.now();
    this.#isReading = true;
    this.#isAnswered = false;
    const answered = (): void => {
      this.#isAnswered = true;
    };
    try {
      // Both share one request to the leader.
      await Promise.all([reads.sharedConfirmation().then(answered), reads.barrier(PATIENT)]);
      this.#currentAt = askedAt;
      this.#asksAt = askedAt + config.electionMs;
      this.waitedMs = 0;
      this.backlogMs = 0;
    } catch (error) {
      if (error !== errors.stopped)
        log.debug({ error: String(error) }, "could not confirm that this member is up to date");
    }
    this.#isReading = false;
  }
}
