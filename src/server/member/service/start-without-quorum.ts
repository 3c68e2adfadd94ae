import type { MemberData } from "../../datadir/start/member-data.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { askService } from "./service-questions.ts";

export type StartingData = Pick<MemberData, "isBehind" | "uncommitted">;

/** Finds out whether a voter that has started and finds no leader may offer its own state to clients. */
export class StartWithoutQuorum {
  readonly #replicator: Replicator;
  readonly #data: StartingData;
  /** Undefined until the first round of questions has ended. */
  #doesPeerServe: boolean | undefined;
  /** Stays true, because the data is no less outdated when that peer stops. */
  #hasMetOtherTimeline = false;
  #asksAt = Number.NEGATIVE_INFINITY;

  constructor(replicator: Replicator, data: StartingData) {
    this.#replicator = replicator;
    this.#data = data;
  }

  get mayServe(): boolean {
    const { config, machine } = this.#replicator;
    const { isBehind, uncommitted } = this.#data;
    const mayBeReplaced = isBehind === true || this.#hasMetOtherTimeline;
    // The files of the store show that clients may have read this revision before the start.
    const isRolledBack = machine.mvcc.currentRevision < (uncommitted?.revision ?? 0);
    // If a peer serves, the cluster has a quorum, and has left this member behind or has replaced it with a clone.
    return this.#doesPeerServe === false && !mayBeReplaced && !isRolledBack && !config.initialCorruptCheck;
  }

  /** Asks all other members, at most once per election timeout. Replicas count too, because they may have been promoted. */
  async poll(): Promise<void> {
    const { env, config, machine, memberId } = this.#replicator;
    if (env.now() < this.#asksAt) return;
    this.#asksAt = Number.POSITIVE_INFINITY;
    const peers = machine.cluster.members().filter(({ id }) => id !== memberId);
    const answers = await Promise.all(peers.map(({ id }) => askService(this.#replicator, id)));
    this.#hasMetOtherTimeline ||= answers.includes("foreign");
    this.#doesPeerServe = answers.some((answer) => typeof answer === "object" && answer.serves);
    this.#asksAt = env.now() + config.electionMs;
  }
}
