import { isMajority } from "../../../../raft/quorum.ts";
import type { Entry } from "../../../../raft/types.ts";
import { rollBackAdvice } from "../../archive/archived-end.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { requestOf } from "../../state/entry.ts";
import { askWhetherServes } from "./readiness-questions.ts";

const AUTH_CHANGE = /^auth(?!enticate$|Status$|(User|Role)(Get|List)$)/;

export type StartingData = Pick<MemberData, "isBehind" | "archivedEnd" | "uncommitted"> &
  Partial<Pick<MemberData, "restored">>;

/** Finds out whether a voter that has started and finds no leader may offer its own state to clients. */
export class StartWithoutQuorum {
  readonly #replicator: Replicator;
  readonly #data: Omit<StartingData, "restored">;
  /** The cluster may have acknowledged a change of permissions that this member has not applied. */
  readonly #mayLackAuthChange: boolean;
  /** Undefined until the first round of questions has ended. */
  #doesPeerServe: boolean | undefined;
  /** Stays true, because the data is no less outdated when that peer stops. */
  #hasMetOtherTimeline = false;
  /** This member lacks archived entries, and a majority that has answered has elected no leader that could send them. */
  #isClusterRolledBack = false;
  #asksAt = Number.NEGATIVE_INFINITY;

  constructor(replicator: Replicator, data: StartingData) {
    this.#replicator = replicator;
    const { isBehind, archivedEnd, uncommitted, restored } = data;
    this.#data = { ...(isBehind && { isBehind }), archivedEnd, uncommitted };
    this.#mayLackAuthChange = restored !== undefined && hasUncommittedAuthChange(restored);
  }

  get mayServe(): boolean {
    const { config, machine } = this.#replicator;
    const { isBehind, archivedEnd, uncommitted } = this.#data;
    const isOutdated = archivedEnd === undefined ? isBehind === true : this.#isClusterRolledBack;
    const mayBeReplaced = isOutdated || this.#hasMetOtherTimeline;
    // The files of the store show that clients may have read this revision before the start.
    const isRolledBack = machine.mvcc.currentRevision < (uncommitted?.revision ?? 0);
    if (this.#mayLackAuthChange) return false;
    // If a peer serves, the cluster has a quorum, and has left this member behind or has replaced it with a clone.
    return this.#doesPeerServe === false && !mayBeReplaced && !isRolledBack && !config.initialCorruptCheck;
  }

  /** Asks all other members, at most once per election timeout. Replicas count too, because they may have been promoted. */
  async poll(): Promise<void> {
    const { env, config, machine, memberId } = this.#replicator;
    if (env.now() < this.#asksAt) return;
    this.#asksAt = Number.POSITIVE_INFINITY;
    const peers = machine.cluster.members().filter(({ id }) => id !== memberId);
    const answers = await Promise.all(peers.map(({ id }) => askWhetherServes(this.#replicator, id)));
    this.#hasMetOtherTimeline ||= answers.includes("foreign");
    this.#doesPeerServe = answers.some((answer) => typeof answer === "object" && answer.serves);
    this.#noticeRollBack(peers.flatMap(({ id }, at) => (typeof answers[at] === "object" ? id : [])));
    this.#asksAt = env.now() + config.electionMs;
  }

  /** A member that is alone may only lag, so it serves its own state like any other. */
  #noticeRollBack(answering: readonly bigint[]): void {
    const { log, memberId, raft } = this.#replicator;
    const { archivedEnd } = this.#data;
    if (archivedEnd === undefined || this.#isClusterRolledBack || this.#doesPeerServe) return;
    const present = raft.voters.filter((id) => id === memberId || answering.includes(id));
    if (!raft.isBehind || !isMajority(present.length, raft.voters.length)) return;
    this.#isClusterRolledBack = true;
    const advice = `start all members. If no leader appears, all disks were rolled back, and ${rollBackAdvice(archivedEnd)}`;
    log.warn({ advice }, "this member waits for a leader that has the entries in the archive");
  }
}

function hasUncommittedAuthChange({ entries, hardState }: MemberData["restored"]): boolean {
  // Each access reads an entry, so this goes back from the end.
  for (let offset = entries.length - 1; offset >= 0; offset--) {
    const entry = entries.at(offset);
    if (entry === undefined || entry.index <= hardState.commit) break;
    if (changesAuth(entry)) return true;
  }
  return false;
}

function changesAuth(entry: Entry): boolean {
  return Object.entries(requestOf(entry)).some(([name, value]) => value !== undefined && AUTH_CHANGE.test(name));
}
