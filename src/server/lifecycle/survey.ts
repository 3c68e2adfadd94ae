/** Asks the peers for their member lists, which etcd gives too. joining/endpoint.ts asks the questions of --join. */

import { crc32c } from "../../../storage/crc32c.ts";
import { hasRun, type MemberRecord } from "../../../storage/stored-json.ts";
import { hexId } from "../../api/ids.ts";
import type { Config } from "../config/config.ts";
import { askMembers, assignedId, type Found, resolvedUrls } from "../datadir/start/join.ts";
import type { MemberData } from "../datadir/start/member-data.ts";
import { TIMELINE, type TimelineReport } from "../member/timeline/report.ts";
import { answerIn, outcomeOf } from "../peer/question.ts";
import { mayExchange, UNNAMED } from "../peer/timeline-claim.ts";
import type { LoopDeps } from "./host.ts";
import type { Finding, Identity, Inspection } from "./inspect.ts";

/** A member with intact data does not wait long, because some peers may be down. One that was added cannot start without an answer. */
export const ASK_MS = { intact: 1_000, added: 10_000, other: 2_000 };
/** The disk of a peer may hang, so its start is awaited only for this many surveys. */
const OPENING_ROUNDS = 120;
/** Peers may name any number of URLs. */
export const MAX_URLS = 128;

export interface MemberList extends Found {
  readonly url: string;
  /** The member at the peer URL of this process. */
  readonly own?: MemberRecord | undefined;
  /** For an only voter: whether this peer lacks the end of its log. Undefined if the peer has not said. */
  readonly lacksLog?: boolean | undefined;
}

export interface Survey {
  readonly lists: readonly MemberList[];
  /** Why each other URL has given no list. */
  readonly failures: readonly string[];
  /** The number of surveys in a row in which no peer was starting or healing. */
  readonly quietRounds: number;
  /** A peer is reading its data, and has not done so for too long. */
  readonly isPeerOpening: boolean;
}

export const NO_SURVEY: Survey = { lists: [], failures: [], quietRounds: 0, isPeerOpening: false };

export const knowsNoPeer = ({ lists, failures }: Survey): boolean => lists.length + failures.length === 0;

/** Returns why the data of a peer must not mix with this member's. `isKnownThere`: the peer knows that this member has run. */
export function timelineConflict(own: Identity, claim: string | undefined, isKnownThere: boolean): string | undefined {
  if (!mayExchange(own.historyId, claim)) return `it has the timeline ${claim}, and this member ${own.historyId}`;
  const isStranger = own.isUnnamed && claim !== undefined && claim !== UNNAMED && !isKnownThere;
  return isStranger ? `it has the timeline ${claim}, in which this member has never run` : undefined;
}

/** Returns why the list is not that of this member's cluster. */
export function conflictWith(own: Identity, list: MemberList): string | undefined {
  const clusterId = own.ids?.clusterID ?? list.clusterId;
  return clusterId === list.clusterId
    ? timelineConflict(own, list.claim, hasRun(list.own))
    : `it belongs to cluster ${hexId(list.clusterId)}, and this member to ${hexId(clusterId)}`;
}

/** The peer URLs of the other members in the settings. */
export function configuredUrls({ initialCluster, join, name, advertisePeerUrls }: Config): string[] {
  const initialMembers = join?.founders.filter((url) => !advertisePeerUrls.includes(url));
  return initialMembers ?? initialCluster.filter((peer) => peer.name !== name).flatMap(({ urls }) => urls);
}

/** The peer URLs of the other members in the settings, including those of --standby. */
export function urlsAtAllSites(config: Config): string[] {
  const standby = config.join?.standby.filter((url) => !config.advertisePeerUrls.includes(url)) ?? [];
  return [...configuredUrls(config), ...standby];
}

/** The peer URLs of the other members in the data. */
export function storedUrls({ name: ownName }: Config, { ids, members = [] }: Identity): string[] {
  const others = members.filter(({ id, name }) => (ids === undefined ? name !== ownName : id !== ids.nodeID));
  return others.flatMap(({ peerURLs }) => peerURLs);
}

/** A member that joins another timeline asks only the members of that one. Each question to a lost site would time out. */
export const isFollowing = (finding: Finding): boolean => finding.kind === "damaged" && !!finding.isFollowing;

/** Asks the members in the settings and in the data, and from then on also those that these have named. */
export class Surveyor {
  readonly urls = new Set<string>();
  readonly #deps: LoopDeps;
  #rounds = 0;
  #quietRounds = 0;

  constructor(deps: LoopDeps) {
    this.#deps = deps;
  }

  learn({ advertisePeerUrls: own }: Config, urls: readonly string[]): void {
    for (const url of urls) if (!own.includes(url) && this.urls.size < MAX_URLS) this.urls.add(url);
  }

  async survey(config: Config, { finding, data }: Inspection, heardOf: readonly string[] = []): Promise<Survey> {
    const deps = this.#deps;
    if (!isFollowing(finding))
      this.learn(config, [...configuredUrls(config), ...storedUrls(config, finding), ...heardOf]);
    const isFirstStart = finding.kind === "empty" && deps.state.name !== "healing";
    const isAdded = isFirstStart && config.initialClusterState === "existing";
    const timeoutMs = ASK_MS[finding.kind === "intact" ? "intact" : isAdded ? "added" : "other"];
    const resolves = finding.kind === "damaged" || (finding.kind === "empty" && config.heal && !config.join);
    this.#quietRounds++;
    let isPeerWaiting = false;
    let isPeerOpening = false;
    const ask = async (url: string): Promise<MemberList | string> => {
      const found = await askMembers(url, timeoutMs, deps);
      if ("error" in found) {
        if (found.state === "opening") isPeerOpening = true;
        if (found.state === "waiting") isPeerWaiting = true;
        else if (found.isBusy) this.#quietRounds = 0;
        if (isAdded) deps.log.warn({ url, error: found.error }, "failed to get cluster response");
        else deps.log.debug({ url, error: found.error }, "could not ask a peer for its members");
        return `${url}: ${found.error}`;
      }
      const { members } = found;
      const own = await this.#memberAt(config.advertisePeerUrls, members, resolves);
      const list = { ...found, url, own, assigned: isAdded ? await assignedId(config, members, deps) : undefined };
      if (conflictWith(finding, list) === undefined)
        this.learn(
          config,
          members.flatMap((each) => (each === own ? [] : each.peerURLs)),
        );
      if (data === undefined || finding.kind !== "intact" || found.clusterId !== data.clusterId) return list;
      const comparesLogs = found.claim === finding.historyId && finding.isOnlyVoter;
      return comparesLogs ? { ...list, lacksLog: await lacksLog(url, data, deps) } : list;
    };
    const answers = await Promise.all([...this.urls].map(ask));
    const lists = answers.filter((answer) => typeof answer !== "string");
    // If the cluster answers, a peer that waits to join is not awaited. That peer may wait for this member, or be this
    // member at an updated URL.
    if (isPeerWaiting && lists.length === 0) this.#quietRounds = 0;
    return {
      lists,
      failures: answers.filter((answer) => typeof answer === "string"),
      quietRounds: this.#quietRounds,
      isPeerOpening: !data?.forcedBehind && this.#rounds++ < OPENING_ROUNDS && isPeerOpening,
    };
  }

  /** With `resolves`, another name of the same host matches too. */
  async #memberAt(urls: readonly string[], members: readonly MemberRecord[], resolves: boolean) {
    const named = members.find(({ peerURLs }) => peerURLs.some((url) => urls.includes(url)));
    if (named !== undefined || !resolves) return named;
    const addresses = await resolvedUrls(urls, this.#deps);
    for (const member of members) {
      if ((await resolvedUrls(member.peerURLs, this.#deps)).some((url) => addresses.includes(url))) return member;
    }
    return undefined;
  }
}

export function reportAt(url: string, { askPeer }: LoopDeps, question?: Buffer): Promise<TimelineReport | undefined> {
  return outcomeOf(TIMELINE, askPeer(url, TIMELINE.path, ASK_MS.other, question)).then(answerIn);
}

/** False also if one of the logs no longer has that entry. */
async function lacksLog(url: string, { wal, memberId }: MemberData, deps: LoopDeps) {
  const { lastIndex } = wal;
  const report = await reportAt(url, deps, Buffer.from(`${memberId} ${lastIndex}`));
  if (report === undefined || report.index < lastIndex) return report && true;
  const [, term, checksum] = report.entries.find(([index]) => index === lastIndex) ?? [];
  const last = term && (await wal.read(lastIndex, lastIndex, 0))?.entries[0];
  return typeof last === "object" && (last.term !== term || crc32c(last.data) !== checksum);
}
