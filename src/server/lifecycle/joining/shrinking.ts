import { timely } from "../../member/cluster/repetition.ts";
import type { JoinContext } from "./join-handler.ts";
import { type Condition, isNeeded, nextToRemove, surplusOf, withoutReplicas } from "./member-records.ts";
import { idOf, isSilent, type MemberRecord, type Presence, type View } from "./messages.ts";
import { isAt, isSameCluster, presencesIn } from "./presences.ts";

/** A member is down after this many election timeouts without an answer. */
const DOWN_ELECTIONS = 3;

/** Brings the cluster down to --cluster-size, and tells a stopping member whether the others need it. */
export class Shrinking {
  /**
   * The ids of the members that must leave. The list is computed only at the start. During a rolling update, this member may still
   * have the old --cluster-size, and it must not remove a member that joins later because of a larger size.
   */
  surplus: readonly string[];
  /** When another member last answered that it runs and was not told to stop. */
  otherRanAt = 0;
  readonly #context: JoinContext;
  readonly #size: number;
  readonly #silentSince = new Map<string, number>();
  /** The last call from each member, by the id of that member. */
  readonly #calls = new Map<string, { readonly at: number; readonly phase: Presence["phase"] }>();

  /** When a caller last said that it is about to remove this member. This member may be unable to reach that caller at its URL. */
  #calledSurplusAt = Number.NEGATIVE_INFINITY;

  /** This member must have caught up with the leader, so that its member list is current. */
  constructor(context: JoinContext, initialMembers: readonly string[], size: number) {
    this.#context = context;
    this.#size = size;
    this.surplus = context.replicator.hasReplicaRole ? [] : surplusOf(this.#view.records, initialMembers, size);
  }

  /** Notes the phase of a member that has called. That phase counts if this member cannot reach the caller at its URL. */
  heard({ phase, view }: Presence): void {
    const record = this.#view.records.find(({ id }) => id === view?.memberId);
    if (record && view?.surplus.includes(this.#view.memberId))
      this.#calledSurplusAt = this.#context.replicator.env.now();
    // A caller without a leader may be unable to receive, so the others cannot count on it.
    if (record && (view?.leaderId || phase === "stopping"))
      this.#calls.set(record.id, { at: this.#context.replicator.env.now(), phase });
  }

  /** Returns whether the shrinking is over: the cluster has the wanted size, or all surplus members have left. */
  finish(): boolean {
    const { records } = this.#view;
    if (records.length <= this.#size || !records.some(({ id }) => this.surplus.includes(id))) this.surplus = [];
    return this.surplus.length === 0;
  }

  /** Removes at most one member. Returns true if all remaining surplus members are running, so that none can be removed now. */
  async step(): Promise<boolean> {
    const { replicator, membership } = this.#context;
    const { conditionOf } = await this.#look();
    await replicator.reads.barrier(timely(replicator));
    const view = this.#view;
    const leaving = nextToRemove(view.records, { ...view, size: this.#size }, conditionOf);
    if (leaving === undefined) {
      return view.records.every((record) => !this.surplus.includes(record.id) || conditionOf(record) === "running");
    }
    await membership.remove(idOf(leaving.id), timely(replicator));
    const fields = { name: leaving.name, "peer-id": leaving.id, "cluster-size": this.#size };
    replicator.log.warn(fields, "removed a member beyond --cluster-size");
    return false;
  }

  /** Whether this member should delay its stop, because the others need its vote or are about to remove it. */
  async isNeeded(): Promise<boolean> {
    const { conditionOf, presences } = await this.#look();
    const { records, memberId } = this.#view;
    const own = records.find(({ id }) => id === memberId);
    const { env, config } = this.#context.replicator;
    const wasCalled = env.now() - this.#calledSurplusAt < DOWN_ELECTIONS * config.electionMs;
    const isSurplus = wasCalled || presences.some(({ view }) => view?.surplus.includes(memberId));
    return own !== undefined && isNeeded(records, own, isSurplus, conditionOf);
  }

  get #view(): View {
    const view = this.#context.ownView();
    return { ...view, records: withoutReplicas(view.records) };
  }

  /** Asks the other members, and returns the condition of each. */
  async #look() {
    const { env, config, transport } = this.#context.replicator;
    const view = this.#view;
    const others = view.records.filter(({ id }) => id !== view.memberId);
    const askedAt = env.now();
    const answers = await this.#context.channel.survey(others.flatMap(({ urls }) => urls));
    const presences = presencesIn(answers).filter((each) => each.view === undefined || isSameCluster(each.view, view));
    if (presences.some(({ phase }) => phase === "running")) this.otherRanAt = env.now();
    const conditions = new Map<string, Condition>([[view.memberId, "running"]]);
    for (const record of others) {
      const presence = presences.find((each) =>
        each.view ? each.view.memberId === record.id : isAt(record, each.urls),
      );
      const isConnected = transport.activeSince(idOf(record.id)) !== undefined;
      const call = this.#calls.get(record.id);
      const told = presence ?? (call && call.at > askedAt - config.electionMs ? call : undefined);
      // A connected member without --join tells no phase, but answers 404 at once. It counts as running.
      const replies = record.urls.map((url) => answers.get(url));
      const isSlow = replies.every(isSilent);
      const phase = told?.phase ?? (isConnected ? (isSlow ? "slow" : "running") : undefined);
      const since = this.#silentSince.get(record.id) ?? askedAt;
      if (phase === undefined) this.#silentSince.set(record.id, since);
      else this.#silentSince.delete(record.id);
      conditions.set(record.id, phase ?? (env.now() - since >= DOWN_ELECTIONS * config.electionMs ? "down" : "silent"));
    }
    return { presences, conditionOf: ({ id }: MemberRecord): Condition => conditions.get(id) ?? "silent" };
  }
}
