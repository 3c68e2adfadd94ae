import { lastTermOf } from "../../../../raft/raft.ts";
import { NONE } from "../../../../raft/types.ts";
import { ApiError, errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { requestTimeoutMs } from "../../../config/config.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import type { JoinConfig } from "../../../config/join.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import type { Part } from "../../../replica/part.ts";
import type { Replica } from "../../../replica/replica.ts";
import { Timers } from "../../../replica/timers.ts";
import type { ClusterKeeper } from "../../cluster/cluster-keeper.ts";
import type { Channel } from "./channel.ts";
import { Sponsor, timely } from "./join-handler.ts";
import { type Application, hasUrls, idOf, isAt, isSameCluster, type Phase, type Seat, type View } from "./messages.ts";
import { Shrinking } from "./shrinking.ts";
import { twinRefusal } from "./start-decision.ts";

/** A learner becomes a voter after it has lagged by less than an election timeout for this many of them. */
const STEADY_ELECTIONS = 3;
/** The timeout of a call to a missing member, in election timeouts. */
const CALL_ELECTIONS = 2;
/** A start waits this long for the removal of members that have stopped, so that a rolling update does not go on before. */
const SHRINK_MS = 15_000;
/** Container engines commonly kill a process 30 s after they have told it to stop. */
const TURN_MS = 20_000;

/** What a running member with --join does for its place in the cluster. */
export class Autopilot implements Part {
  readonly sponsor: Sponsor;
  /** Resolves when this member is a voter. Rejects if it stops before. */
  readonly ready: Promise<void>;
  phase: Phase = "starting";
  /** Set until the member list has the address of this member. A later `member update` is not undone. */
  application: Application | undefined;
  readonly #replica: Replica;
  readonly #cluster: ClusterKeeper;
  readonly #channel: Channel;
  readonly #join: JoinConfig;
  readonly #onFatal: (error: unknown) => void;
  readonly #timers: Timers;
  readonly #quietLog: QuietLog;
  #shrinking: Shrinking | undefined;

  constructor(
    replica: Replica,
    cluster: ClusterKeeper,
    { channel, join, onFatal }: { channel: Channel; join: JoinConfig; onFatal: (error: unknown) => void },
  ) {
    this.#replica = replica;
    this.#cluster = cluster;
    this.#channel = channel;
    this.#join = join;
    this.#onFatal = onFatal;
    this.#timers = new Timers(replica.env);
    this.#quietLog = new QuietLog(replica.env, replica.log);
    this.sponsor = new Sponsor(replica, cluster.membership, channel, this.view);
    this.application = { memberId: hexId(replica.memberId), limit: 0, mayReplace: false };
    this.ready = cluster.ready.then(() => this.#settle());
  }

  readonly view = (): View => {
    const { clusterId, memberId, machine, role, raft } = this.#replica;
    return {
      clusterId: hexId(clusterId),
      historyId: this.#cluster.history.summary.history?.id,
      memberId: hexId(memberId),
      leaderId: role.leader === NONE || this.#cluster.departure.isLeaving ? undefined : hexId(role.leader),
      seats: machine.cluster
        .members()
        .map(({ id, name, peerURLs: urls, isLearner }) => ({ id: hexId(id), name, urls, isLearner })),
      surplus: this.#shrinking?.surplus ?? [],
      lastTerm: lastTermOf(raft),
      lastIndex: this.#replica.status().lastIndex,
    };
  };

  start(): void {
    this.#until("could not call the missing members", () => this.#callMissing()).catch(this.#onFatal);
    this.#until("could not change the address of this member", () => this.#move()).catch(this.#onFatal);
  }

  stop(): void {
    this.phase = "stopped";
    this.#timers.stop();
  }

  /** With --cluster-size, an orchestrator may stop several members at once. Resolves when the others can do without this one. */
  async waitForTurn(): Promise<void> {
    const { env, log, config } = this.#replica;
    const shrinking = this.#shrinking;
    if (shrinking !== undefined && this.view().seats.length > 1) {
      const end = env.now() + TURN_MS;
      this.phase = "stopping";
      // The others get their signals at about the same time.
      await this.#timers.sleep(Math.min(config.electionMs, TURN_MS));
      for (let round = 0; env.now() < end && this.#isMember && (await shrinking.isNeeded()); round++) {
        if (round === 0) log.info({ "at-most-ms": TURN_MS }, "waiting until the others can do without this member");
        await this.#timers.sleep(Math.min(config.electionMs / 4, end - env.now()));
      }
    }
    this.phase = "stopped";
  }

  get #isMember(): boolean {
    return !this.#timers.isStopped && !this.#cluster.departure.isLeaving && !this.#replica.withdrawn.aborted;
  }

  get #seat(): Seat | undefined {
    const { seats, memberId } = this.view();
    return seats.find(({ id }) => id === memberId);
  }

  async #settle(): Promise<void> {
    const { env } = this.#replica;
    const { founders, size } = this.#join;
    if (this.phase === "starting") this.phase = "running";
    let waitsUntil = 0;
    if (size !== undefined) {
      const shrinking = new Shrinking(this.#replica, this.#channel, this.view, founders, size);
      this.#shrinking = shrinking;
      waitsUntil = env.now() + SHRINK_MS;
      const shrink = async (): Promise<boolean> => {
        const isOver = shrinking.finish() || this.phase !== "running";
        if (isOver || (await shrinking.step(this.#cluster.membership))) waitsUntil = 0;
        return isOver;
      };
      this.#until("could not remove a member beyond --cluster-size yet", shrink).catch(this.#onFatal);
    }
    await this.#becomeVoter();
    await this.#until("", async () => env.now() >= waitsUntil);
    if (this.#timers.isStopped) throw errors.stopped;
  }

  async #becomeVoter(): Promise<void> {
    const replica = this.#replica;
    const { env, config, log } = replica;
    let steadySince = env.now();
    let caughtUpAt = steadySince;
    await this.#until("could not promote this learner yet", async () => {
      if (this.#seat?.isLearner === false) return true;
      await replica.reads.barrier(timely(replica));
      // Half of an election timeout is the pause between two attempts.
      if (env.now() - caughtUpAt > 1.5 * config.electionMs) {
        steadySince = env.now();
        this.#quietLog.warn({ "took-ms": Math.round(steadySince - caughtUpAt) }, "this learner does not keep up yet");
      }
      caughtUpAt = env.now();
      if (caughtUpAt - steadySince < STEADY_ELECTIONS * config.electionMs || this.phase !== "running") return false;
      await this.#cluster.membership.promoteSelf(timely(replica));
      log.info({}, "this member has kept up, and is now a voter");
      return true;
    });
  }

  /** Founders that have all lost their disks learn from this call that their cluster still exists. */
  async #callMissing(): Promise<false> {
    const { seats, memberId } = this.view();
    const missing = seats.filter(
      ({ id }) => id !== memberId && this.#replica.transport.activeSince(idOf(id)) === undefined,
    );
    const urls = missing.flatMap((seat) => seat.urls);
    const { founders } = this.#join;
    // A recovery or `member remove` may have removed all founders. One with a seat would keep the others from founding.
    if (!seats.some((seat) => isAt(seat, founders))) urls.push(...founders);
    // An empty founder listens for only one election timeout, so the next calls must not wait for one that hangs.
    this.#channel.survey(urls, CALL_ELECTIONS * this.#replica.config.electionMs).catch(this.#onFatal);
    return false;
  }

  /** Another member makes the change, after it has reached the new address. Returns whether nothing is left to do. */
  async #move(): Promise<boolean> {
    const { config } = this.#replica;
    const seat = this.#seat;
    if (seat === undefined) return false;
    if (hasUrls(seat, config.advertisePeerUrls)) {
      if (this.phase !== "starting") this.application = undefined;
      return this.application === undefined;
    }
    const view = this.view();
    const answers = await this.#channel.surveyAll([
      ...this.#join.founders,
      ...view.seats.flatMap(({ urls }) => urls),
      ...config.advertisePeerUrls,
    ]);
    const sponsors = new Map<string, string>();
    for (const [url, answer] of answers) {
      if (typeof answer === "string" || answer.view === undefined || !isSameCluster(answer.view, view)) continue;
      if (answer.view.memberId === view.memberId && !hasUrls(answer, config.advertisePeerUrls)) {
        throw new ConfigError(twinRefusal(answer));
      }
      if (answer.view.memberId !== view.memberId || view.seats.length === 1) sponsors.set(answer.view.memberId, url);
    }
    for (const [id, url] of sponsors) this.#replica.reroute(idOf(id), [url]);
    const replies = await Promise.all(
      [...sponsors.values()].map((url) => this.#channel.ask(url, { applies: true }, requestTimeoutMs(config))),
    );
    const refusals = replies.map((reply) => (typeof reply === "string" ? reply : reply.refusal));
    if (refusals.includes(undefined)) return false;
    const reason = refusals.join("; ") || "no other member with --join answers";
    this.#quietLog.warn(
      { "listed-urls": seat.urls, reason },
      "the member list does not have the address of this member yet",
    );
    await this.#timers.sleep(config.electionMs);
    return false;
  }

  /** Repeats `step` until it returns true or the member stops. A removed member only waits for its stop. */
  async #until(failure: string, step: () => Promise<boolean>): Promise<void> {
    for (; !this.#timers.isStopped; await this.#timers.sleep(this.#replica.config.electionMs / 2)) {
      try {
        if (this.#isMember && (await step())) return;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (this.#isMember) this.#quietLog.warn({ error: error.message }, failure);
      }
    }
  }
}
