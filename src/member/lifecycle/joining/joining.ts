import { must } from "../../../../raft/assert.ts";
import { clusterIdOf, hexId, memberIdOf } from "../../../api/ids.ts";
import type { Config } from "../../../config/config.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import type { JoinConfig } from "../../../config/join.ts";
import { LostDataError, setRemovedAside } from "../../../datadir/damaged-data.ts";
import { forceNewCluster } from "../../../datadir/force-new-cluster.ts";
import { asFounder } from "../../../datadir/founding.ts";
import { type MemberData, release } from "../../../datadir/member-data.ts";
import { readOwnHistory } from "../../../datadir/own-history.ts";
import { earlyDenial } from "../../../platform/logging/audit-line.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { NoSeatError } from "../healing/healing.ts";
import { type Host, type Life, type LifeEvents, openLife } from "../incarnation.ts";
import { Autopilot } from "./autopilot.ts";
import { Channel, drawId, MAX_URLS } from "./channel.ts";
import { type Admission, Lobby, type Remains } from "./lobby.ts";
import {
  isAt,
  isSameCluster,
  type JoinReply,
  type JoinRequest,
  type Presence,
  presencesIn,
  type Seat,
  shortened,
} from "./messages.ts";
import { twinRefusal } from "./start-decision.ts";

/** A start with data waits this long for each of two rounds of answers. */
const LOOK_AROUND_MS = 1_000;

class EmptyDiskError extends Error {}

/** Opens the lives of a member with --join. Whenever it has no data with which it can run, it goes through the lobby. */
export class Joining {
  readonly #config: Config;
  readonly #join: JoinConfig;
  readonly #host: Host;
  readonly #channel: Channel;
  readonly #processId: string;
  /** The id of the cluster that these founders found. That of a restored cluster differs. */
  readonly #foundedId: string;
  readonly #memberUrls = new Set<string>();
  #lobby: Lobby | undefined;
  #life: { readonly autopilot: Autopilot; readonly restart: (why: string) => void } | undefined;
  /** Set while it heals an empty disk. */
  #isEmpty = false;
  #hasLookedAround = false;
  #mustForce = false;
  #removal: { readonly ids: Remains["ids"]; readonly wasRunning: boolean } | undefined;

  constructor(config: Config, host: Host) {
    this.#config = config;
    this.#join = must(config.join, "the flag --join");
    this.#channel = new Channel(host, this.#presence);
    const quietLog = new QuietLog(host.env, host.log);
    const answerJoin: Host["answerJoin"] = (body, address = "") =>
      this.#channel.answer(body, this.#reply, (error) => {
        quietLog.warn({ "remote-addr": address, error }, "refused a request to join");
        host.auditLog?.write(earlyDenial("Join", address, error));
      });
    this.#host = { ...host, answerJoin };
    this.#processId = drawId(host.env);
    this.#foundedId = hexId(
      clusterIdOf(this.#join.founders.map((url) => memberIdOf([url], config.initialClusterToken))),
    );
  }

  /** Like `openLife`. A removal ends the life with `onReplaced`, because an exit would only make a supervisor start it again. */
  async openLife(config: Config, events: LifeEvents, signal: AbortSignal): Promise<Life> {
    this.#life = undefined;
    let admission = this.#removal && (await this.#waitWithRemains(this.#removal.ids, signal));
    this.#removal = undefined;
    for (;;) {
      try {
        return await this.#open(configFor(config, admission), admission, events, signal);
      } catch (error) {
        if (error instanceof EmptyDiskError) admission = await this.#wait(undefined, this.#join.size, signal);
        else if (!(error instanceof NoSeatError)) throw error;
        else admission = this.#isEmpty ? undefined : await this.#waitWithRemains(error.ids, signal);
      }
    }
  }

  /** See Autopilot.waitForTurn. */
  async waitForTurn(): Promise<void> {
    await this.#life?.autopilot.waitForTurn();
  }

  #open(config: Config, admission: Admission | undefined, events: LifeEvents, signal: AbortSignal): Promise<Life> {
    let ids: Remains["ids"];
    this.#isEmpty = false;
    const host: Host = {
      ...this.#host,
      onEmptyDisk: () => {
        if (admission === undefined || admission.kind === "restored") throw new EmptyDiskError();
        this.#isEmpty = admission.kind === "heal";
        if (this.#isEmpty) throw new LostDataError("it has a seat in the cluster, and no data");
        return admission.kind === "found" ? asFounder(config) : config;
      },
      onOpened: async (found) => {
        ids = { nodeID: found.memberId, clusterID: found.clusterId };
        this.#isEmpty = false;
        const data = await this.#prepare(found).catch((error: unknown) =>
          release(found).then(() => Promise.reject(error)),
        );
        return (await this.#host.onOpened?.(data)) ?? data;
      },
      createAutopilot: (replica, cluster) => {
        const autopilot = new Autopilot(replica, cluster, {
          channel: this.#channel,
          join: this.#join,
          onFatal: events.onFatal,
        });
        this.#life = { autopilot, restart: events.onReplaced };
        return autopilot;
      },
    };
    const onRemoved = (): void => {
      // Without its files, this process may have the last copy of the data.
      if (host.dataWatch?.isLost()) return;
      const { autopilot } = must(this.#life, "a life that was removed");
      for (const url of autopilot.view().seats.flatMap(({ urls }) => urls)) this.#memberUrls.add(url);
      this.#removal = { ids, wasRunning: autopilot.phase !== "starting" };
      events.onReplaced("without its seat in the cluster");
    };
    return openLife(config, host, { ...events, onRemoved }, signal);
  }

  async #prepare(data: MemberData): Promise<MemberData> {
    if (!this.#hasLookedAround) await this.#lookAround(data);
    this.#hasLookedAround = true;
    if (!this.#mustForce) return data;
    this.#mustForce = false;
    try {
      return { ...data, ...(await forceNewCluster(this.#config, this.#host, data)) };
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      this.#host.log.error({ reason: error.message }, "this member does not continue alone");
      return data;
    }
  }

  /** Throws if another process runs with a copy of this data, or with its name, or if it would serve beside its cluster. */
  async #lookAround({ clusterId, memberId, history, ahead }: MemberData): Promise<void> {
    const own = { clusterId: hexId(clusterId), historyId: history.history?.id };
    const listed = ahead.cluster.member(memberId);
    const voters = ahead.cluster.members().filter(({ isLearner }) => !isLearner);
    const isOnlyVoter = voters.length === 1 && voters[0]?.id === memberId;
    const answers = await this.#channel.surveyAll(
      [...this.#join.founders, ...(listed?.peerURLs ?? [])],
      LOOK_AROUND_MS,
    );
    for (const other of presencesIn(answers)) {
      const { view, name, urls } = other;
      if (view === undefined) continue;
      const isNamesake = name === this.#config.name && name !== listed?.name;
      if (isSameCluster(view, own)) {
        if (view.memberId === hexId(memberId) || isNamesake) throw new ConfigError(twinRefusal(other));
      } else if (isAt(other, this.#join.founders)) {
        const advice = "to join that cluster, move the data of this member away";
        const isExpected = view.seats.some((seat) => isAt(seat, this.#config.advertisePeerUrls));
        if (isOnlyVoter && isExpected && view.leaderId !== undefined) {
          throw new ConfigError(
            `the data in ${this.#config.dataDir} is a cluster of its own, but ${name} at ${urls.join()} runs another cluster ` +
              `with a member at this peer URL: ${advice}; to keep the data, stop that cluster; nothing was changed`,
          );
        }
        this.#host.log.error({ name, urls, advice }, "a member of --join has another cluster or history than this one");
      }
    }
  }

  async #waitWithRemains(ids: Remains["ids"], signal: AbortSignal): Promise<Admission> {
    const { disk, log } = this.#host;
    const { founders, size } = this.#join;
    const { history } = await readOwnHistory(disk, this.#config);
    // Without a declared size, only a new start shows that a removed member is wanted again.
    const limit = size ?? (ids && (this.#removal?.wasRunning ? 0 : founders.length));
    const admission = await this.#wait({ ids, historyId: history?.id }, limit, signal);
    if (ids !== undefined && admission.kind === "heal" && admission.seatId !== hexId(ids.nodeID)) {
      const fields = { "former-id": hexId(ids.nodeID), "former-data": await setRemovedAside(disk, this.#config) };
      log.warn(fields, "set the data of a removed member aside");
    }
    return admission;
  }

  async #wait(remains: Remains | undefined, limit: number | undefined, signal: AbortSignal): Promise<Admission> {
    const [config, host, channel] = [this.#config, this.#host, this.#channel];
    this.#hasLookedAround = true;
    this.#lobby = new Lobby({
      config,
      host,
      channel,
      own: this.#presence,
      memberUrls: this.#memberUrls,
      remains,
      limit,
    });
    try {
      const admission = await this.#lobby.wait(signal);
      if (admission.kind === "found")
        host.log.info({ founders: this.#join.founders }, "all founders are empty: founding the cluster");
      else if (admission.kind !== "restored") host.log.info({}, "the cluster has a seat for this member");
      return admission;
    } finally {
      this.#lobby = undefined;
    }
  }

  readonly #presence = (): Presence => {
    const { name, advertisePeerUrls: urls } = this.#config;
    const autopilot = this.#life?.autopilot;
    const view = autopilot && shortened(autopilot.view());
    const { phase, application } = this.#lobby ?? autopilot ?? { phase: this.#isEmpty ? "waiting" : "starting" };
    // No leader is elected in term 1.
    const isFounding = view?.clusterId === this.#foundedId && view.lastTerm === 1;
    const { founders } = this.#join;
    return {
      processId: this.#processId,
      name,
      urls,
      founders,
      phase: isFounding ? "empty" : phase,
      view,
      application,
      archive: this.#lobby?.archive,
    };
  };

  readonly #reply = async ({ from, applies, force }: JoinRequest): Promise<JoinReply> => {
    if (from !== undefined) this.#lobby?.heard(from);
    const verdict = force ? this.#force(force) : applies && from ? await this.#life?.autopilot.sponsor.serve(from) : {};
    const heardOf =
      from === undefined && this.#life === undefined ? [...this.#memberUrls].slice(0, MAX_URLS) : undefined;
    return { ...verdict, from: { ...this.#presence(), heardOf } };
  };

  #force({ processId, lastIndex }: NonNullable<JoinRequest["force"]>): Pick<JoinReply, "refusal"> {
    const life = this.#life;
    const view = life?.autopilot.view();
    if (processId !== this.#processId || view?.lastIndex !== lastIndex || view.leaderId !== undefined) {
      return { refusal: "it has restarted or found a leader meanwhile" };
    }
    // The reply leaves before the peer port closes.
    this.#host.env.setTimer(() => {
      if (this.#life !== life || life?.autopilot.phase === "stopped") return;
      this.#mustForce = true;
      life?.restart("to continue alone");
    }, this.#config.heartbeatMs);
    return {};
  }
}

/** Tells the healing, or a start with an empty log, who the members are. */
function configFor(config: Config, admission: Admission | undefined): Config {
  if (admission === undefined || !("seats" in admission)) return config;
  const nameOf = (seat: Seat): string => (isAt(seat, config.advertisePeerUrls) ? config.name : seat.urls.join());
  const initialCluster = admission.seats.map((seat) => ({ name: nameOf(seat), urls: seat.urls }));
  return { ...config, initialCluster, initialClusterState: "existing" };
}
