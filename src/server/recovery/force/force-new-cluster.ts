/**
 * Makes this member a cluster of its own after most members were lost for good, for the command `force-new-cluster` and for the
 * flag (force-flag.ts).
 *
 * The whole log is kept and counts as committed. An acknowledged write is on a majority of the members. This member may
 * belong to that majority without having learned that the write was committed.
 *
 * After the log come entries that promote this member if it is a learner, and remove all other members. These are
 * ordinary membership changes. So the removed members stay removed, this member refuses their messages (peer-inbox.ts),
 * and members that are added later learn of the removals.
 *
 * These entries, the term, the vote and the commit index are one write with one sync, before Raft starts. If a crash
 * tears this write, the log may end in some of the entries. The member must then be started with the flag again, which
 * completes the change. Without the flag or --join it refuses to start. Its log would count as newer than any other, so members
 * could elect it although it lacks entries that they have.
 *
 * The term rises by more than the number of terms that can have passed meanwhile. Other members may have had leaders
 * after the newest term that this member knows, and may return with entries of those terms at the indexes of the new
 * entries. Raft treats two entries with the same index and term as equal. So the new entries must have a term in which
 * no other member can have been the leader, and this member has its own vote in that term. The new term also makes its
 * log newer than all others in later elections.
 *
 * The cluster gets a new timeline id. It is stored before the entries, and counts only once the log has them. Members of etcd
 * have no such id. If some were added after this member had lost contact, and have a majority in their own
 * list, they can depose it as soon as it is not the only voter.
 *
 * The revision is raised before the member runs (forced-raise.ts), unless the command has --keep-revision.
 *
 * The command does not remove replicas. They stay in the member list, and fetch the new state when they meet this member
 * (src/server/lifecycle/sites/README.md).
 */

import { ConfChangeType } from "../../../../proto/generated/raftpb.ts";
import { concatEntries } from "../../../../raft/entry-list.ts";
import { type HardState, NONE } from "../../../../raft/types.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { hashStore } from "../../../../storage/mvcc-walk.ts";
import { isDiskFull } from "../../../../storage/store/errors.ts";
import { promotionJson } from "../../../../storage/stored-json.ts";
import { hexId } from "../../../api/ids.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { memberDirOf } from "../../datadir/files/state-files.ts";
import { entriesOf } from "../../datadir/start/initial-members.ts";
import { askMembers, type JoinDeps } from "../../datadir/start/join.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import { membersAfter, membershipsOf, notOutdated } from "../../datadir/start/members-ahead.ts";
import { TERM_LEAP, tornEntry } from "../../datadir/start/torn-force.ts";
import { type Birth, votersReplacedBy, withWords } from "../../datadir/timeline/birth.ts";
import { descentOf, type TimelinePoint } from "../../datadir/timeline/descent.ts";
import { pendingRaise, type RaiseDeps, raiseRevision, writeRaiseMark } from "../../datadir/timeline/forced-raise.ts";
import { drawTimeline, writeOwnTimeline } from "../../datadir/timeline/own-timeline.ts";
import { MAX_RAISABLE } from "../../datadir/timeline/raised-revision.ts";
import { MAX_SUPERSEDED, writeTimelineFile } from "../../datadir/timeline/timeline-file.ts";
import type { Cluster } from "../../state/machine.ts";
import { configuredVoters } from "../describe.ts";

export const ASK_MS = 2_000;

/** What `quorate force-new-cluster` asks of the member that it has chosen. */
export interface ForceOrder {
  readonly keepsRevision?: boolean | undefined;
  /** The highest revision of the other survivors and of the archive. */
  readonly knownRevision?: number | undefined;
  /** The former voters will join again, so a replica votes only until they have. */
  readonly keepsRoles?: boolean | undefined;
  /** The member first completes its log from the archive, up to this entry. */
  readonly archived?: TimelinePoint | undefined;
  /** The peer URLs that have answered the command. The operator has declared the other voters lost. */
  readonly answering?: readonly string[] | undefined;
}

interface Order extends ForceOrder {
  /** No operator has seen a plan, so the new cluster stops no other member, keeps no replicas, and gives up no archived write. */
  readonly isFromFlag?: boolean;
}

export type ForceDeps = JoinDeps & RaiseDeps;

/** The cluster does not need to be forced. */
export class QuorumError extends ConfigError {
  constructor(proof: string) {
    super(`the quorum is not lost: ${proof}. To give up the data of the other members, stop them first`);
  }
}

/**
 * Returns the data of the forced cluster. Without `order`, it completes an interrupted attempt. Throws
 * ConfigError, before any change, if this member must not become a cluster of its own.
 */
export async function forceNewCluster(
  config: Config,
  deps: ForceDeps,
  opened: MemberData,
  order?: Order,
): Promise<MemberData> {
  const forced = pendingRaise(opened) ? opened : await removeOthers(config, deps, opened, order);
  const raise = pendingRaise(forced);
  return raise ? await raiseRevision(config, deps, forced, raise) : forced;
}

/** Returns undefined if the revision stays. The completion of a torn write does what the first attempt was asked to do. */
function wantedRaise(config: Config, opened: MemberData, order: Order | undefined) {
  const { raiseMark } = opened;
  if (order === undefined && raiseMark && tornEntry(config, opened)?.index === raiseMark.formerEnd + 1)
    return raiseMark;
  // The flag of 0.7.0 has written no marker.
  if (order === undefined ? !config.forceNewCluster : order.keepsRevision) return undefined;
  const knownRevision = Math.max(order?.knownRevision ?? 0, opened.machine.mvcc.currentRevision);
  if (knownRevision > MAX_RAISABLE) {
    throw new ConfigError(`revision ${knownRevision} is too high to be raised. ${keepAdvice(config)}`);
  }
  return { formerEnd: opened.wal.lastIndex, knownRevision };
}

/** Writes the changes to the log. */
async function removeOthers(config: Config, deps: ForceDeps, opened: MemberData, order?: Order): Promise<MemberData> {
  const { memberId, clusterId, machine, restored, wal } = opened;
  const cluster = latestCluster(config, opened);
  const own = cluster.member(memberId);
  if (own === undefined) {
    const why = cluster.isRemoved(memberId)
      ? "it was removed from its cluster"
      : "its log does not reach its own addition to the cluster yet";
    throw new ConfigError(
      `--force-new-cluster: ${hexId(memberId)} in ${config.dataDir} is not a member according to its own log: ${why}. Use ` +
        "the data of another member; quorate inspect DATA-DIR... shows which has the most recent data",
    );
  }
  const former = opened.timeline.history;
  const supersedes = supersededIds(config, opened, cluster, order);
  const others = cluster.members().filter(({ id, role }) => id !== memberId && !(role === "replica" && supersedes));
  const end = restored.entries.at(-1) ?? restored.before;
  if (isAlone(config, opened)) {
    deps.log.warn({}, "this member is a cluster of one already: --force-new-cluster has no effect, start without it");
    return opened;
  }
  const raise = wantedRaise(config, opened, order);
  // The start of a large store has skipped its values. No other member could repair them after this.
  await closing(opened.backend.snapshot(), async (rows) => rows.keyRows && (await hashStore(rows)));
  await refuseWithQuorum(config, deps, opened, order?.isFromFlag);
  const startsSegment = raise?.formerEnd === end.index;
  if (startsSegment) await reserveSegment(config, opened);

  const term = restored.hardState.term + TERM_LEAP;
  const context = Buffer.from(promotionJson(memberId, own.role === "replica" && order?.keepsRoles));
  const promotion = own.role !== "voter" ? [{ type: ConfChangeType.ConfChangeAddNode, nodeId: memberId, context }] : [];
  const removals = others.map(({ id }) => ({ type: ConfChangeType.ConfChangeRemoveNode, nodeId: id }));
  // The log may end in the last removal already. The new term still needs an entry, so one removes a member that does not exist.
  if (promotion.length + removals.length === 0)
    removals.push({ type: ConfChangeType.ConfChangeRemoveNode, nodeId: NONE });
  const entries = entriesOf([...promotion, ...removals], term, end.index + 1);
  const hardState: HardState = { term, vote: memberId, commit: end.index + entries.length };
  const isFromFlag = order === undefined ? config.forceNewCluster : order.isFromFlag;
  const drawn = drawTimeline(deps.env, "forced", former && descentOf(former, end.index, !isFromFlag));
  const birth = birthOf(config, opened, cluster, order);
  // A failover begins at once, because its replicas can only follow a leader.
  const timeline = supersedes ? { ...drawn, supersedes, birth: { ...birth, needs: 0 } } : { ...drawn, birth };
  deps.log.warn(
    {
      "member-id": hexId(memberId),
      "cluster-id": hexId(clusterId),
      "history-id": timeline.id,
      "removed-members": others.map(({ id }) => hexId(id)),
      "was-committed": restored.hardState.commit,
      "last-index": end.index,
      "last-term": end.term,
      "new-term": hardState.term,
    },
    "forcing a new cluster of this member alone: all of its log counts as committed, and all others are removed for good",
  );
  const raiseMark = raise && { ...raise, historyId: timeline.id, term };
  await writeRaiseMark(deps.disk, config, raiseMark);
  await writeTimelineFile(deps.disk, memberDirOf(config), { ...opened.timeline, forced: { history: timeline, term } });
  await wal.append({ hardState, entries, mustSync: true, startsSegment });
  await writeOwnTimeline(deps.disk, config, { history: timeline });
  const all = { ...restored, hardState, entries: concatEntries(restored.entries, entries) };
  return {
    ...opened,
    restored: all,
    ahead: { index: hardState.commit, cluster: membersAfter(machine.cluster, all.entries, config.maxLearners) },
    timeline: { history: timeline },
    raiseMark,
    isSuperseded: false,
    isBootstrapping: false,
    forcedBehind: { index: end.index, term: end.term },
  };
}

/** Throws ConfigError if the disk is full. A failed append would end the only member that is left. */
async function reserveSegment(config: Config, { wal }: MemberData): Promise<void> {
  const { walDir, walSegmentBytes } = config;
  try {
    await wal.reserveSegment();
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    throw new ConfigError(
      `raising the revision needs a new log file of ${walSegmentBytes} bytes, for which ${walDir} has no room. Free some space. ` +
        keepAdvice(config),
    );
  }
}

function keepAdvice({ join }: Config): string {
  const command = join
    ? "`quorate force-new-cluster` with --keep-revision"
    : "`quorate restore DATA-DIR` with --bump-revision=0";
  return `To continue with revisions and fencing tokens that clients may have seen before, run ${command}`;
}

function birthOf(config: Config, opened: MemberData, cluster: Cluster, order: Order | undefined): Birth {
  const { history } = opened.timeline;
  // The first attempt has stored its timeline before the torn entries.
  if (order === undefined && history?.birth && tornEntry(config, opened)) return history.birth;
  const listed = isInPlace(config, opened) ? votersReplacedBy(cluster.members(), config.advertisePeerUrls) : [];
  const voters = listed.length > 0 ? listed : configuredVoters(config);
  const isAlone = order === undefined || order.isFromFlag === true;
  const replaces = isAlone ? voters : withWords(voters, [...config.advertisePeerUrls, ...(order.answering ?? [])]);
  const revision = opened.machine.mvcc.currentRevision;
  return { source: history?.id, replaces, isAlone, formerRevision: revision, revision };
}

/** The timelines whose members must stop when they meet the forced cluster. Undefined unless this is a failover. */
function supersededIds(config: Config, opened: MemberData, cluster: Cluster, order: Order | undefined) {
  const former = opened.timeline.history;
  // The first attempt has stored its timeline before the torn entries.
  if (order === undefined) return tornEntry(config, opened) && former?.supersedes;
  // At another address, this member may be a copy in a drill, which must not take the replicas of its original.
  if (order.isFromFlag || !isInPlace(config, opened)) return undefined;
  const usesReplicas = cluster.members().some(({ role, roleChanges }) => role === "replica" || roleChanges);
  if (former === undefined || !(usesReplicas || former.supersedes)) return undefined;
  return [former.id, ...(former.supersedes ?? [])].slice(0, MAX_SUPERSEDED);
}

export const latestCluster = ({ maxLearners }: Config, { machine, restored }: MemberData): Cluster =>
  membersAfter(machine.cluster, restored.entries, maxLearners);

/** Whether the member has the peer URL that its cluster knows. */
export function isInPlace(config: Config, opened: MemberData): boolean {
  const listed = latestCluster(config, opened).member(opened.memberId);
  return listed?.peerURLs.some((url) => config.advertisePeerUrls.includes(url)) === true;
}

/** Whether it is the only member, both with and without the entries that may not be committed. */
export function isAlone(config: Config, opened: MemberData): boolean {
  return [opened.ahead.cluster, latestCluster(config, opened)].every((cluster) => {
    const [first, ...others] = cluster.members();
    return others.length === 0 && first?.id === opened.memberId && first.role === "voter";
  });
}

/**
 * Throws QuorumError if a quorum still runs. The log may end in membership changes that were not committed, so a quorum of any
 * membership that may be in force counts.
 */
export async function refuseWithQuorum(
  config: Config,
  deps: JoinDeps,
  opened: MemberData,
  isFromFlag = false,
): Promise<void> {
  const { clusterId, memberId, machine, restored } = opened;
  const memberships = membershipsOf(machine.cluster, restored.entries, config.maxLearners);
  const possible = notOutdated(memberships, restored.hardState.commit);
  const voters = possible.map(({ cluster }) => cluster.members().filter(({ role }) => role === "voter"));
  const running = new Set<bigint>();
  const ask = async (id: bigint, url: string): Promise<void> => {
    const found = await askMembers(url, ASK_MS, deps);
    // After a power failure, all members start at once. `quorate force-new-cluster` has already made sure of its peers.
    if ("error" in found ? found.state === "opening" && isFromFlag : found.clusterId === clusterId) running.add(id);
  };
  await Promise.all(
    voters.flat().flatMap(({ id, peerURLs }) => (id === memberId ? [] : peerURLs.map((url) => ask(id, url)))),
  );
  for (const all of voters) {
    const answering = all.filter(({ id }) => running.has(id));
    const withThis = answering.length + (all.some(({ id }) => id === memberId) ? 1 : 0);
    if (answering.length === 0 || withThis <= all.length / 2) continue;
    const ids = answering.map(({ id }) => hexId(id)).join(", ");
    throw new QuorumError(`${ids} of the ${all.length} voting members answer`);
  }
}
