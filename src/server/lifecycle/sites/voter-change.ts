import { ApiError } from "../../../api/errors.ts";
import { announcementOf } from "../../member/announcement.ts";
import type { Priorities } from "../../member/cluster/priorities/priorities.ts";
import { timely } from "../../member/cluster/repetition.ts";
import type { JoinContext } from "../joining/join-handler.ts";
import { idOf, type MemberRecord, type Verdict } from "../joining/messages.ts";
import { labelOf } from "../joining/presences.ts";
import { missingLinks } from "./link-check.ts";
import { mistakeIn, nextRoleChange, type RoleChange } from "./next-role-change.ts";
import { whoPreventsReplicas } from "./replica-support.ts";

/** The leader's side of `quorate set-voters`. Only the leader knows which members have its latest entries. */
export class VoterChange {
  readonly #context: JoinContext;
  readonly #priorities: Pick<Priorities, "moveBeforeDemotion">;
  #isBusy = false;

  constructor(context: JoinContext, priorities: Pick<Priorities, "moveBeforeDemotion">) {
    this.#context = context;
    this.#priorities = priorities;
  }

  /** Makes at most one change towards the voters with these names. */
  async step(names: readonly string[]): Promise<Verdict> {
    const { replicator, ownView } = this.#context;
    const { config } = replicator;
    if (this.#isBusy) return { refusal: `${config.name} is busy with an earlier step` };
    this.#isBusy = true;
    try {
      const index = await this.#commitProbe();
      const mistake = mistakeIn(names, ownView().records, config.join?.size);
      if (mistake !== undefined) return { refusal: mistake, isFinal: true };
      const demotes = ownView().records.some(({ name, role }) => role === "voter" && !names.includes(name));
      const refusal = demotes ? await whoPreventsReplicas(this.#context) : undefined;
      return refusal === undefined ? await this.#perform(await this.#choose(names, index), names) : { refusal };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { refusal: `${config.name} could not change the member list (${error.message})` };
    } finally {
      this.#isBusy = false;
    }
  }

  /** Commits an entry that changes nothing, and returns its index. In an idle cluster, only this shows whose disk works. */
  async #commitProbe(): Promise<number> {
    const { replicator } = this.#context;
    await replicator.confirmLeadership();
    await replicator.propose({ clusterMemberAttrSet: announcementOf(replicator) });
    return replicator.machine.appliedIndex;
  }

  /** A member is current if it has the entry at `index` on its disk within an election timeout. */
  async #choose(names: readonly string[], index: number): Promise<RoleChange> {
    const { replicator, ownView } = this.#context;
    const { env, config } = replicator;
    const isCurrent = ({ id }: MemberRecord): boolean =>
      replicator.status().progress.some((each) => each.id === idOf(id) && each.match >= index);
    for (const end = env.now() + config.electionMs; ; await replicator.scope.sleepOrThrow(config.heartbeatMs / 4)) {
      const view = ownView();
      // A member may have been removed or renamed meanwhile.
      const reason = replicator.isLeader ? mistakeIn(names, view.records) : `${config.name} no longer leads`;
      if (reason !== undefined) return { kind: "wait", reason };
      const change = nextRoleChange(view, names, isCurrent);
      const isSettled = view.records.every((record) => record.role !== "voter" || isCurrent(record));
      if ((change.kind !== "wait" && isSettled) || env.now() >= end) return change;
    }
  }

  async #perform(change: RoleChange, names: readonly string[]): Promise<Verdict> {
    const { replicator, membership, ownView } = this.#context;
    if (change.kind === "none") return { isComplete: true };
    if (change.kind === "wait") return { refusal: change.reason };
    // A demotion makes the majority depend on no new link, and may be the way out of an interrupted move.
    if (change.kind !== "demote") {
      const wanted = ownView().records.filter((record) => names.includes(record.name));
      const refusal = await missingLinks(replicator, wanted);
      if (refusal !== undefined) return { refusal };
    }
    const id = idOf(change.record.id);
    const name = labelOf(change.record);
    switch (change.kind) {
      case "promote": {
        const isExtra = ownView().records.filter(({ role }) => role === "voter").length >= names.length;
        await membership.promoteHere(id, timely(replicator), isExtra);
        return { step: `${name} is a voter.` };
      }
      case "demote":
        await membership.demote(id, timely(replicator));
        return { step: `${name} is a replica.` };
      case "handOver":
        await this.#priorities.moveBeforeDemotion(id);
        return { step: `${name} leads.` };
    }
  }
}
