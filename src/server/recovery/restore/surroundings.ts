/** What a restore learns from the data that it replaces, and from the other members. */
import { majority } from "../../../../raft/quorum.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { Config } from "../../config/config.ts";
import { readOwnTimeline } from "../../datadir/timeline/own-timeline.ts";
import { sourceIdOf } from "../../datadir/timeline/recovery.ts";
import { isSameTimeline } from "../plan.ts";
import type { Source } from "../source.ts";
import { type Answered, lists, overlap, standingsAt } from "../standing.ts";
import { configuredMembers, type PeerAsker, sourceOnDisk, surveyPeers } from "../survey.ts";
import { type Ancestry, RestoreError } from "./new-member.ts";

const ANSWER_MS = 2_000;

export interface SurroundingsDeps extends PeerAsker {
  readonly sourceDisk: Disk;
  readonly signal: AbortSignal;
}

export interface Surroundings {
  readonly own: Source;
  /** Without the members of the cluster of `sibling`. */
  readonly peers: readonly Source[];
  /** A member that was recovered first, and whose cluster serves without this member. The restored member will give way to it. */
  readonly sibling: Answered | undefined;
  readonly ancestry: Ancestry;
}

/** A copy at another address is no danger, because the clients of the cluster do not know it. */
function isCopy({ advertisePeerUrls }: Config, { members }: Source): boolean {
  return members?.every(({ urls }) => !overlap(urls, advertisePeerUrls)) === true;
}

/** `config` has the directories of the former data, and the peer URLs of the new member. */
export async function surveySurroundings(config: Config, deps: SurroundingsDeps): Promise<Surroundings> {
  const own = await sourceOnDisk(config, deps.sourceDisk, deps.signal);
  const answers = isCopy(config, own) ? [] : await surveyPeers(config, own, ANSWER_MS, deps);
  return await surroundingsOf(config, own, answers, deps);
}

export async function surroundingsOf(
  config: Config,
  own: Source,
  answers: readonly Source[],
  deps: SurroundingsDeps,
): Promise<Surroundings> {
  const { advertisePeerUrls: ownUrls } = config;
  const { history, candidate, recovery: unstarted } = await readOwnTimeline(deps.sourceDisk, config);
  const earlier = (history ?? candidate)?.recovery ?? unstarted;
  const isUnlisted = isCopy(config, own);
  const former = isUnlisted ? [] : [...(own.members ?? []).flatMap(({ urls }) => urls), ...(earlier?.peers ?? [])];
  const known = [...configuredMembers(config).flatMap(({ urls }) => urls), ...former];
  // A recovered cluster still asks at the address of a member that it has removed. A restore there must not replace it.
  const ownId = isUnlisted ? undefined : history?.id;
  const asked =
    isUnlisted || answers.some(({ hasLeader }) => hasLeader) ? known.filter((url) => !ownUrls.includes(url)) : [];
  const sibling = (await standingsAt(asked, ANSWER_MS, deps)).find(
    (each) => each.hasLeader && each.timeline.id !== ownId && overlap(each.known, ownUrls) && !lists(each, ownUrls),
  );
  const peers = answers.filter(({ timeline }) => sibling === undefined || timeline?.id !== sibling.timeline.id);
  const sources = [
    own.clusterId === undefined ? history?.id : sourceIdOf(history, own.clusterId),
    ...(sibling?.timeline.recovery.sources ?? []),
    ...peers.map(({ timeline }) => timeline?.id),
    ...(earlier?.sources ?? []),
  ].filter((id) => id !== undefined);
  return { own, peers, sibling, ancestry: { sources, peers: known, siblingId: sibling?.timeline.id } };
}

export function siblingNote({ name }: Answered): string {
  return (
    `note: ${name} was recovered first, and its cluster serves. At its start, this member gives way, and takes the data of that ` +
    "cluster. To continue with this restore instead, stop that cluster, and restore each of its members in the same way"
  );
}

/** Keeps a restore from making a second cluster at the address of a member whose cluster still serves. Throws RestoreError. */
export function refuseSplitBrain({ own, peers: answers }: Surroundings, isOneOfSeveral = false): void {
  // Without a timeline of its own, the data may belong to a cluster whose other members this command has just restored.
  const peers = answers.filter((peer) => isSameTimeline(peer, own) && (own.timeline || !isOneOfSeveral));
  // Members of etcd do not tell whether they have a leader.
  const running = peers.filter(({ kind }) => kind === "running" || kind === "unknown");
  const voters = running[0]?.members?.filter(({ isVoter }) => isVoter) ?? [];
  const voting = running.filter(({ memberId }) => memberId === undefined || voters.some(({ id }) => id === memberId));
  if (!peers.some(({ hasLeader }) => hasLeader) && voting.length < majority(voters.length)) return;
  throw new RestoreError(
    `the cluster of this data still serves: ${running.map(({ name }) => name).join(", ")} answer. A second cluster at this peer URL would be a split ` +
      "brain. Run `quorate heal` with the settings of this member, or stop that cluster first; nothing was changed",
  );
}
