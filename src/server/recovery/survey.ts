/** Lists the sources of a cluster: the processes at its peer ports, the data on this machine, and the archive. */

import type { Disk } from "../../../storage/disk/disk.ts";
import { hexId } from "../../api/ids.ts";
import type { Env } from "../../platform/env.ts";
import { parseAddress } from "../../platform/network/address.ts";
import { parseAs } from "../../platform/schemas.ts";
import { highestRevision, isLost } from "../archive/lineage.ts";
import { timelineIdOf } from "../archive/objects.ts";
import { type Overview, openTimelines } from "../archive/overview.ts";
import { hasOwnPeerUrls, isSuccessor } from "../archive/successor.ts";
import type { Config } from "../config/config.ts";
import { hasMark, supersededMark } from "../datadir/files/markers.ts";
import { askMembers, type JoinDeps } from "../datadir/start/join.ts";
import { idToMark, readOwnTimeline } from "../datadir/timeline/own-timeline.ts";
import { outcomeOf, type UntimedQuestion } from "../peer/question.ts";
import { isTimelineId, SOURCE_PATH } from "../peer/timeline-claim.ts";
import { PeerCallError } from "../peer/transport.ts";
import { sleep } from "../replication/timers.ts";
import { configuredMembers, describeData, describeProcess, listedMembers } from "./describe.ts";
import { appraise } from "./restore/appraise.ts";
import { highestRevisionIn, type Source, sourceSchema } from "./source.ts";

/** Peers may name any number of URLs. */
const MAX_URLS = 128;
const POLL_MS = 500;

export const SOURCE: UntimedQuestion<Source> = {
  method: "GET",
  path: SOURCE_PATH,
  read: ({ body }) => parseAs(sourceSchema, body),
};

export type PeerAsker = Pick<JoinDeps, "askPeer">;

/** etcd and Quorate answer this request after a linearizable read, which needs a leader with a quorum. It needs no user. */
const LINEARIZABLE_PATH = "/downgrade/enabled";

export async function hasLeaderAt(url: string, timeoutMs: number, { askPeer }: PeerAsker): Promise<boolean> {
  try {
    return (await askPeer(url, LINEARIZABLE_PATH, timeoutMs)).status === 200;
  } catch (error) {
    if (error instanceof PeerCallError) return false;
    throw error;
  }
}

/** Returns undefined if no member answers there. With `ownUrls`, a member that does not know this process can ask it too. */
export async function sourceAt(
  url: string,
  timeoutMs: number,
  deps: PeerAsker,
  ownUrls: readonly string[] = [],
): Promise<Source | undefined> {
  if (parseAddress(url) === undefined) return undefined;
  const body = ownUrls.length > 0 ? Buffer.from(ownUrls.join()) : undefined;
  const outcome = await outcomeOf(SOURCE, deps.askPeer(url, SOURCE.path, timeoutMs, body));
  // A member of 0.8.0 does not tell its address.
  if (outcome.kind === "answered") return { urls: [url], ...outcome.answer };
  if (outcome.kind === "silent") return undefined;
  const [found, hasLeader] = await Promise.all([askMembers(url, timeoutMs, deps), hasLeaderAt(url, timeoutMs, deps)]);
  if ("error" in found) return undefined;
  return {
    kind: "unknown",
    name: found.members.find(({ peerURLs }) => peerURLs.includes(url))?.name || url,
    urls: [url],
    clusterId: hexId(found.clusterId),
    timeline: isTimelineId(found.claim) ? { id: found.claim } : undefined,
    members: listedMembers(found.members),
    hasLeader,
  };
}

/** For the rules of a recovery. A host name may lead to another process, so an answer counts only if it has the address. */
export async function sourcesAt(
  urls: readonly string[],
  own: Source,
  timeoutMs: number,
  deps: PeerAsker,
): Promise<Source[]> {
  const others = [...new Set(urls)].filter((url) => !own.urls?.includes(url)).slice(0, MAX_URLS);
  const ask = async (url: string): Promise<Source | []> => {
    const source = await sourceAt(url, timeoutMs, deps, own.urls);
    return source?.urls?.includes(url) ? { ...source, urls: [...new Set([url, ...source.urls])] } : [];
  };
  return (await Promise.all(others.map(ask))).flat();
}

/** Asks the members in the settings and in `own`, and then those that their answers name. */
export async function surveyPeers(config: Config, own: Source, timeoutMs: number, deps: PeerAsker): Promise<Source[]> {
  const asked = new Set(config.advertisePeerUrls);
  const ask = async (urls: readonly string[]): Promise<Source[]> => {
    const fresh = [...new Set(urls)].filter((url) => !asked.has(url)).slice(0, MAX_URLS);
    for (const url of fresh) asked.add(url);
    return (await Promise.all(fresh.map((url) => sourceAt(url, timeoutMs, deps, config.advertisePeerUrls)))).flatMap(
      (source) => source ?? [],
    );
  };
  const urlsIn = ({ members = [], birth }: Source): string[] =>
    [...members, ...(birth?.replaces ?? [])].flatMap(({ urls }) => urls);
  const first = await ask([...configuredMembers(config).flatMap(({ urls }) => urls), ...urlsIn(own)]);
  const all = [...first, ...(await ask(first.flatMap(urlsIn)))];
  // A member may have several URLs.
  return [...new Map(all.map((source) => [`${source.name} ${source.memberId}`, source])).values()];
}

export interface Patience {
  readonly answerMs: number;
  /** The longest wait for a member that reads or receives data. */
  readonly busyMs: number;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

/** Waits for members that are still reading their data, because one of them may have the latest writes. */
export async function surveyPatiently(
  config: Config,
  own: Source,
  { answerMs, busyMs, signal, say }: Patience,
  deps: PeerAsker & { readonly env: Env },
): Promise<Source[]> {
  const { env } = deps;
  const end = env.now() + busyMs;
  for (let round = 0; ; round++) {
    signal.throwIfAborted();
    const peers = await surveyPeers(config, own, answerMs, deps);
    const busy = peers.find(({ kind }) => kind === "busy");
    if (busy === undefined || peers.some(({ hasLeader }) => hasLeader) || env.now() >= end) return peers;
    if (round === 1) say(`Waiting for ${busy.name}, which is reading or receiving data.`);
    await sleep(env, POLL_MS);
  }
}

/** A member that continues alone raises its revision above this one. The archive counts with all its timelines. */
export function highestKnownRevision(sources: readonly Source[], archive: Overview | undefined): number {
  return Math.max(highestRevisionIn(sources), archive ? highestRevision(archive.tips, archive.records) : 0);
}

/** Reads all data of a member that does not run. */
export async function sourceOnDisk(config: Config, disk: Disk, signal?: AbortSignal): Promise<Source> {
  const empty = { kind: "empty", ...describeProcess(config) } as const;
  const appraisal = await appraise(config, { disk, ...(signal && { signal }) });
  if (appraisal === undefined) return empty;
  const { clusterId, members = [], hasAuth, ...extent } = appraisal;
  const timeline = await readOwnTimeline(disk, config);
  const { birth } = timeline.history ?? timeline.candidate ?? timeline;
  // The removed members are not read. A write shows that the timeline was born, even if its voters have left since.
  const hasWrites = birth?.needs !== undefined && extent.revision + extent.unapplied > birth.revision;
  const list = { members: () => members, isRemoved: () => hasWrites };
  const data = describeData(config, { timeline, list, extent, clusterId });
  // No leader is elected in term 1, so such a log has only the bootstrap entries.
  const hasData = extent.revision > 1 || (extent.revision === 1 && (extent.term > 1 || timeline.history !== undefined));
  const isSuperseded = await hasMark(disk, config, supersededMark(idToMark(timeline)));
  return { ...data, ...(hasData ? { kind: "offline" } : { ...empty, extent: undefined }), hasAuth, isSuperseded };
}

/** Returns the timelines that no other has replaced, each with the name of its folder. Without `config`, none counts as a successor. */
export function sourcesInArchive(url: string, { tips, records }: Overview, config?: Config): Map<Source, string> {
  const open = openTimelines(tips, records);
  const openIds = open.map(({ history }) => timelineIdOf(history));
  const closed = tips.map(({ history }) => timelineIdOf(history)).filter((id) => !openIds.includes(id));
  const sources = new Map<Source, string>();
  for (const tip of open) {
    if (tip.end === undefined || isLost(tip)) continue;
    const extent = { revision: tip.end.revision, index: tip.end.index, unapplied: 0, lacks: [] };
    const first = records.find((record) => record?.history === tip.history);
    const parent = first?.parent && timelineIdOf(first.parent.history);
    const timeline = { id: timelineIdOf(tip.history), origin: first?.event, parent };
    // A copy for staging claims to replace the same timelines as a recovery does.
    const replaced = closed.filter((id) => config && isSuccessor(records, tip.history, id, config));
    // Writes that a forced cluster lacks may keep its parent open. A parent that has run since has written a record.
    const hasRunSince = records
      .slice(records.indexOf(first))
      .some((record) => record === undefined || timelineIdOf(record.history) === parent);
    if (first?.event === "forced" && parent && (closed.includes(parent) || !hasRunSince)) replaced.push(parent);
    const isOwn = config && hasOwnPeerUrls(records, tip.history, config);
    sources.set({ kind: "archive", name: url, extent, timeline, hasOwnPeerUrls: isOwn, replaced }, tip.history);
  }
  return sources;
}
