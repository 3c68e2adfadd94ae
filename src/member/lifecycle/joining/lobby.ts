import type { WalMetadata } from "../../../../storage/wal/wal.ts";
import { hexId, memberIdOf } from "../../../api/ids.ts";
import { type Config, requestTimeoutMs } from "../../../config/config.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import { JOIN_PATH } from "../../../peer/history-claim.ts";
import { NO_CLUSTER, type PeerCallbacks, SnapshotRefusedError } from "../../../peer/transport.ts";
import { ETCD_API_VERSION } from "../../../platform/version.ts";
import { Waiting } from "../healing/waiting.ts";
import type { Host } from "../incarnation.ts";
import { ArchivedCluster, decideWithArchive } from "./archived-cluster.ts";
import { type Channel, MAX_URLS, memberUrlsOf } from "./channel.ts";
import { type Application, isAt, type Phase, type Presence, presencesIn, type Seat } from "./messages.ts";
import { decideStart, isNameInUse } from "./start-decision.ts";

/** A member that is down at another address keeps its name for this many election timeouts. */
const REPLACE_ELECTIONS = 10;
const ABSENCE = "the member waits to join";

/** Data on the disk with which the member cannot run. */
export interface Remains {
  readonly ids: WalMetadata | undefined;
  readonly historyId: string | undefined;
}

export type Admission =
  | { readonly kind: "found" }
  /** It has data now. */
  | { readonly kind: "restored" }
  | { readonly kind: "enter"; readonly seats: readonly Seat[] }
  | { readonly kind: "heal"; readonly seats: readonly Seat[]; readonly seatId: string };

export interface LobbyDeps {
  readonly config: Config;
  readonly host: Host;
  readonly channel: Channel;
  readonly own: () => Presence;
  /** The URLs of all members of which this process has heard. The lobby adds to them. */
  readonly memberUrls: Set<string>;
  readonly remains: Remains | undefined;
  readonly limit: Application["limit"];
}

/** Where a process without usable data waits. It answers other processes, and asks them until it may go on. It writes nothing but a restored archive. */
export class Lobby {
  readonly #deps: LobbyDeps;
  readonly #openedAt: number;
  readonly #archived: ArchivedCluster | undefined;
  /** Member URLs at which no empty process has answered since. */
  readonly #mayHaveData: Set<string>;
  /** Since the holder of its name last responded. */
  #firstAppliedAt = Number.POSITIVE_INFINITY;

  constructor(deps: LobbyDeps) {
    this.#deps = deps;
    this.#openedAt = deps.host.env.now();
    this.#archived = deps.host.archive && new ArchivedCluster(deps.config, deps.host, deps.host.archive);
    this.#mayHaveData = new Set(deps.memberUrls);
  }

  /** It listens for an election timeout first, in which members that are not founders can call it. */
  get phase(): Phase {
    const { host, config, remains } = this.#deps;
    const hasListened = host.env.now() - this.#openedAt >= config.electionMs;
    if (this.#archived?.isRestoring) return "waiting";
    return hasListened && remains === undefined && this.#mayHaveData.size === 0 ? "empty" : "waiting";
  }

  get archive(): Presence["archive"] {
    return this.#archived?.finding;
  }

  get application(): Application {
    const { host, config, remains, limit } = this.#deps;
    const memberId = remains?.ids && hexId(remains.ids.nodeID);
    const hasWaited = host.env.now() - this.#firstAppliedAt >= REPLACE_ELECTIONS * config.electionMs;
    return { memberId, limit, mayReplace: hasWaited && memberId === undefined };
  }

  heard(from: Presence): void {
    const { memberUrls } = this.#deps;
    if (from.phase === "empty") return;
    for (const url of [...memberUrlsOf(from), ...(hasMemberData(from) ? from.urls : [])]) {
      if (memberUrls.has(url) || memberUrls.size >= MAX_URLS / 2) continue;
      memberUrls.add(url);
      this.#mayHaveData.add(url);
    }
  }

  /** Rejects with ConfigError if this process must not run, and with the reason of `signal`. */
  async wait(signal: AbortSignal): Promise<Admission> {
    const { config, host } = this.#deps;
    const identity = { memberId: 0n, clusterId: NO_CLUSTER, serverVersion: ETCD_API_VERSION, peerUrls: [] };
    const transport = await host.createTransport(identity, callbacksOf(host));
    const waiting = new Waiting(config, host, signal);
    try {
      for (;;) {
        const result = await this.#attempt(signal);
        signal.throwIfAborted();
        if (typeof result !== "string") return result;
        host.setWaiting?.(`${ABSENCE}: ${result}`);
        await waiting.forSeat(result, host.env.now() - this.#openedAt);
      }
    } finally {
      host.setWaiting?.(undefined);
      await transport.close();
    }
  }

  async #survey(asIf: Partial<Presence> = {}) {
    const { config, channel, own, memberUrls, remains } = this.#deps;
    const answers = await channel.surveyAll([...own().founders, ...memberUrls]);
    for (const presence of presencesIn(answers)) this.heard(presence);
    for (const [url, answer] of answers) {
      if (typeof answer === "string" || !memberUrls.has(url)) continue;
      if (["empty", "waiting"].includes(answer.phase) && !hasMemberData(answer)) this.#mayHaveData.delete(url);
      else this.#mayHaveData.add(url);
    }
    if (isNameInUse(own(), answers)) this.#firstAppliedAt = Number.POSITIVE_INFINITY;
    const decision = decideStart({
      own: { ...own(), ...asIf },
      former: { clusterId: remains?.ids && hexId(remains.ids.clusterID), historyId: remains?.historyId },
      founderIds: config.advertisePeerUrls.map((url) => hexId(memberIdOf([url], config.initialClusterToken))),
      answers,
    });
    return { answers, decision };
  }

  /** A text says why it must wait. */
  async #attempt(signal: AbortSignal): Promise<Admission | string> {
    const { config, host, channel, remains } = this.#deps;
    const { answers, decision } = await this.#survey();
    if (this.#archived !== undefined) {
      if (decision.kind === "found") return await this.#consultArchive(this.#archived, presencesIn(answers), signal);
      this.#archived.finding = "unknown";
    }
    switch (decision.kind) {
      case "refuse":
        throw new ConfigError(decision.reason);
      case "wait":
        return remains === undefined ? decision.reason : `it cannot run with the data on its disk; ${decision.reason}`;
      case "apply": {
        this.#firstAppliedAt = Math.min(this.#firstAppliedAt, host.env.now());
        const reply = await channel.ask(decision.url, { applies: true }, requestTimeoutMs(config));
        if (typeof reply === "string") return `${decision.url} ${reply}`;
        if (reply.seatId === undefined) return reply.refusal ?? `${decision.url} is starting`;
        return { kind: "heal", seatId: reply.seatId, seats: reply.from.view?.seats ?? [] };
      }
      default:
        return decision;
    }
  }

  /** A restore takes long, and other founders may get their disks back meanwhile. Waits for those that do not answer. */
  async #stillEmpty(signal: AbortSignal): Promise<void> {
    const { config, host } = this.#deps;
    const waiting = new Waiting(config, host, signal);
    for (;;) {
      const { answers, decision } = await this.#survey({ phase: "empty" });
      if (decision.kind === "found") return;
      const member = presencesIn(answers).find(({ view, phase }) => view !== undefined && phase !== "empty");
      if (member !== undefined) throw new Error(`${member.name} has returned with its data`);
      await waiting.forSeat("reason" in decision ? decision.reason : decision.kind, host.env.now() - this.#openedAt);
    }
  }

  async #consultArchive(
    archived: ArchivedCluster,
    others: readonly Presence[],
    signal: AbortSignal,
  ): Promise<Admission | string> {
    const { config, own } = this.#deps;
    const founders = others.filter((other) => isAt(other, own().founders));
    const decision = decideWithArchive(own(), founders, config.archive?.restores === true);
    if (decision.kind === "wait") return (await archived.look(signal)) ?? decision.reason;
    return decision.kind === "found"
      ? { kind: "found" }
      : ((await archived.restore(signal, () => this.#stillEmpty(signal))) ?? { kind: "restored" });
  }
}

/** The founding entries alone do not count. */
export const hasMemberData = ({ phase, application }: Presence): boolean =>
  phase !== "empty" && application?.memberId !== undefined;

function callbacksOf({ answerJoin }: Host): PeerCallbacks {
  const ignore = (): void => undefined;
  return {
    absence: ABSENCE,
    handle: async (_method, path, body, _headers, address) =>
      path === JOIN_PATH ? answerJoin?.(body, address) : { status: 503, body: `${ABSENCE}\n` },
    onSnapshot: () => Promise.reject(new SnapshotRefusedError(503, ABSENCE)),
    isRemoved: () => false,
    onMessage: ignore,
    onUnreachable: ignore,
    onGone: ignore,
    onRemoved: ignore,
  };
}
