import { must } from "../../../../raft/assert.ts";
import { clusterIdOf, hexId, memberIdOf } from "../../../api/ids.ts";
import { earlyDenial } from "../../../platform/logging/audit-line.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import type { JoinConfig } from "../../config/join.ts";
import type { PeerHttpAnswer } from "../../peer/transport.ts";
import type { LoopDeps } from "../host.ts";
import { type Finding, needsData, objectionOfFormerData } from "../inspect.ts";
import { ASK_MS, MAX_URLS } from "../survey.ts";
import type { Autopilot } from "./autopilot.ts";
import { Channel, drawId, memberUrlsOf } from "./channel.ts";
import {
  idOf,
  isPresence,
  type JoinReply,
  type JoinRequest,
  type JoinSurvey,
  NoReply,
  type Presence,
  shortened,
  type Verdict,
  type VotersOrder,
} from "./messages.ts";
import { hasMemberData, isNameInUse } from "./presences.ts";

/** A member that is down at another address keeps its name for this many election timeouts. */
const REPLACE_ELECTIONS = 10;

/** What the loop has at this moment. */
export interface Progress {
  readonly finding: Finding | undefined;
  readonly autopilot: Autopilot | undefined;
  readonly archive: Presence["archive"];
  readonly archived?: Presence["archived"];
}

/** This process as other processes with --join see it. It answers them in every state, asks them, and remembers whom it has met. */
export class JoinEndpoint {
  readonly channel: Channel;
  readonly #join: JoinConfig;
  readonly #deps: LoopDeps;
  readonly #progress: () => Progress;
  readonly #quietLog: QuietLog;
  readonly #processId: string;
  /** The URL of each member of which it has heard, and whether that may have data: no empty process has answered there since. */
  readonly #heard = new Map<string, boolean>();
  #listensSince: number | undefined;
  /** Since the holder of its name last responded. */
  #appliesSince = Number.POSITIVE_INFINITY;
  #orders = 0;
  #forceRefusal: string | undefined;
  #granted: JoinSurvey["granted"];

  constructor(deps: LoopDeps, progress: () => Progress) {
    this.#join = must(deps.config.join, "the flag --join");
    this.#deps = deps;
    this.#progress = progress;
    this.#quietLog = new QuietLog(deps.env, deps.log);
    this.#processId = drawId(deps.env);
    this.channel = new Channel(deps, this.#presence);
  }

  get heardOf(): string[] {
    return [...this.#heard.keys()];
  }

  /** Called when an incarnation starts, whose member list is more recent. */
  forget(): void {
    this.#heard.clear();
    this.#granted = undefined;
    this.#appliesSince = Number.POSITIVE_INFINITY;
  }

  async survey({ kind, members = [] }: Finding): Promise<JoinSurvey> {
    this.#listensSince ??= this.#deps.env.now();
    const hasListened = this.#hasListened;
    const urls = [...this.#join.founders, ...members.flatMap(({ peerURLs }) => peerURLs), ...this.heardOf];
    if (kind !== "intact") urls.push(...this.#join.standby);
    const answers = await this.channel.surveyAll(urls, kind === "intact" ? ASK_MS.intact : ASK_MS.other);
    for (const answer of answers.values()) if (isPresence(answer)) this.hear(answer);
    for (const [url, answer] of answers) {
      if (answer instanceof NoReply || !this.#heard.has(url)) continue;
      this.#heard.set(url, !["empty", "waiting"].includes(answer.phase) || hasMemberData(answer));
    }
    const own = this.#presence();
    if (isNameInUse(own, answers)) this.#appliesSince = Number.POSITIVE_INFINITY;
    return { own, answers, hasListened, granted: this.#granted };
  }

  /** Asks for a member record. Returns why that has brought nothing new. */
  async apply(url: string): Promise<string | undefined> {
    this.#appliesSince = Math.min(this.#appliesSince, this.#deps.env.now());
    const reply = await this.channel.ask(url, { applies: true }, requestTimeoutMs(this.#deps.config));
    if (reply instanceof NoReply) return `${url} ${reply.text}`;
    const { view } = reply.from;
    if (reply.recordId === undefined || view === undefined) return reply.refusal ?? `${url} is starting`;
    const ids = { nodeID: idOf(reply.recordId), clusterID: idOf(view.clusterId) };
    const isRepeated = this.#granted?.ids.nodeID === ids.nodeID;
    this.#granted = { ids, historyId: view.historyId };
    if (isRepeated) return `${url} has a record for it, but no member list that it can use has that record yet`;
    this.#deps.log.info({}, "the cluster has a seat for this member");
    return undefined;
  }

  /** The member has accepted the order of `quorate force-new-cluster`, and cannot follow it. The command's next question gets the reason. */
  refuseForce(reason: string): void {
    this.#forceRefusal = reason;
  }

  answer(body: Buffer, address = ""): Promise<PeerHttpAnswer> {
    return this.channel.answer(body, this.#reply, (error) => {
      this.#quietLog.warn({ "remote-addr": address, error }, "refused a request to join");
      this.#deps.auditLog?.write(earlyDenial("Join", address, error));
    });
  }

  readonly #reply = async (request: JoinRequest): Promise<JoinReply> => {
    const { autopilot } = this.#progress();
    const { from, force, voters } = request;
    if (voters !== undefined) return { ...(await this.#takeOrder(voters)), from: this.#presence() };
    if (from !== undefined && autopilot === undefined) this.hear(from);
    const isForced = force?.processId === this.#processId && autopilot?.continueAlone(force);
    if (isForced) this.#forceRefusal = undefined;
    const verdict =
      force && !isForced
        ? { refusal: "it has restarted or found a leader meanwhile" }
        : await autopilot?.serve(request);
    // If all members have new addresses, they may find each other only through an initial member that waits.
    const needsUrls = from === undefined || from.view !== undefined;
    const heardOf = needsUrls && autopilot === undefined ? this.heardOf : undefined;
    const reply: JoinReply = { ...verdict, from: { ...this.#presence(), heardOf } };
    const refusal = from === undefined && force === undefined ? this.#forceRefusal : undefined;
    return refusal === undefined ? reply : { ...reply, refusal };
  };

  async #takeOrder({ processId, orders, names }: VotersOrder): Promise<Verdict> {
    const { autopilot } = this.#progress();
    if (autopilot === undefined || processId !== this.#processId || orders !== this.#orders) {
      return { refusal: "the leader has restarted or taken another order meanwhile" };
    }
    this.#orders++;
    return await autopilot.voterChange.step(names);
  }

  /** Remembers the members that this process knows, so that the next surveys ask them. */
  hear(from: Presence): void {
    if (from.phase === "empty") return;
    for (const url of [...memberUrlsOf(from), ...(hasMemberData(from) ? from.urls : [])]) {
      if (!this.#heard.has(url) && this.#heard.size < MAX_URLS / 2) this.#heard.set(url, true);
    }
  }

  /** Within an election timeout, each running member calls the members that it misses. */
  get #hasListened(): boolean {
    const now = this.#deps.env.now();
    return now - (this.#listensSince ?? now) >= this.#deps.config.electionMs;
  }

  readonly #presence = (): Presence => {
    const { name, advertisePeerUrls: urls, electionMs, initialClusterToken } = this.#deps.config;
    const { founders, size, asReplica } = this.#join;
    const { finding, autopilot, archive, archived } = this.#progress();
    const state = this.#deps.state.name;
    const common = {
      processId: this.#processId,
      name,
      urls,
      founders,
      orders: this.#orders,
      hasReplicaFlag: asReplica,
    };
    if (autopilot !== undefined) {
      const view = shortened(autopilot.view());
      const bootstrappedId = hexId(clusterIdOf(founders.map((url) => memberIdOf([url], initialClusterToken))));
      // No leader is elected in term 1. A restored cluster has another id.
      const isBootstrapping = view.clusterId === bootstrappedId && view.lastTerm === 1;
      return {
        ...common,
        phase: isBootstrapping ? "empty" : autopilot.phase,
        view,
        application: autopilot.application,
      };
    }
    if (finding === undefined || !needsData(finding)) return { ...common, phase: "starting" };
    const memberId = finding.ids && hexId(finding.ids.nodeID);
    // Without a declared size, only a new start shows that a removed member is wanted again.
    const isUnwanted = finding.kind === "removed" && finding.wasRunning;
    const limit = (asReplica ? undefined : size) ?? (finding.ids && (isUnwanted ? 0 : founders.length));
    const mayReplace = !memberId && this.#deps.env.now() - this.#appliesSince >= REPLACE_ELECTIONS * electionMs;
    const knowsData = finding.kind !== "empty" || state === "restoring" || [...this.#heard.values()].includes(true);
    const isRepairing = finding.kind === "damaged" && state !== "waiting" && state !== "joining";
    const hasRun = objectionOfFormerData(this.#deps.config, finding, archive) !== undefined;
    const phase = isRepairing ? "starting" : knowsData || hasRun || !this.#hasListened ? "waiting" : "empty";
    return { ...common, phase, archive, archived, application: { memberId, limit, mayReplace, asReplica } };
  };
}
