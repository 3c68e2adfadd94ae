/** What a restore learns from the data that it replaces, and from the other members. */
import { majority } from "../../../../raft/quorum.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { Config } from "../../config/config.ts";
import { overlap } from "../../datadir/timeline/birth.ts";
import { configuredVoters, describeProcess } from "../describe.ts";
import { isUnborn, serves, verdictOf } from "../rules.ts";
import { isSameTimeline, type Source } from "../source.ts";
import { type PeerAsker, sourceOnDisk, surveyPeers } from "../survey.ts";
import { type Ancestry, RestoreError } from "./new-member.ts";

const ANSWER_MS = 2_000;

export interface SurroundingsDeps extends PeerAsker {
  readonly sourceDisk: Disk;
  readonly signal: AbortSignal;
  /** --confirm-lost: the voters that do not answer will never start with their data. */
  readonly isLossConfirmed?: boolean | undefined;
}

export interface Surroundings {
  readonly own: Source;
  /** Without the other machines of the same recovery. */
  readonly peers: readonly Source[];
  /** A member of a cluster that was recovered first, and that the restored member will join. */
  readonly successor: Source | undefined;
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
  return surroundingsOf(config, own, answers, deps.isLossConfirmed);
}

export function surroundingsOf(
  config: Config,
  own: Source,
  answers: readonly Source[],
  isLossConfirmed = false,
): Surroundings {
  const voters = own.birth && isUnborn(own) ? own.birth.replaces : configuredVoters(config);
  const listed = isCopy(config, own) ? [] : (own.members ?? []);
  const birth = { stage: "waiting", revision: 0, replaces: [...voters, ...listed] } as const;
  const restored: Source = { kind: "offline", ...describeProcess(config), extent: own.extent, birth };
  const successor = answers.find((peer) => serves(peer) && verdictOf(restored, [peer], true).kind === "join");
  const peers = answers.filter(
    (peer) => !isUnborn(peer) && (successor === undefined || peer.timeline?.id !== successor.timeline?.id),
  );
  const answering = [...config.advertisePeerUrls, ...answers.flatMap(({ urls = [] }) => urls)];
  const ancestry = {
    source: isUnborn(own) ? own.birth?.source : own.timeline?.id,
    voters,
    answering: isLossConfirmed ? answering : undefined,
    unborn:
      own.birth && own.extent && isUnborn(own)
        ? { revision: own.birth.revision, formerRevision: own.extent.revision }
        : undefined,
  };
  return { own, peers, successor, ancestry };
}

export function successorNote({ name }: Source): string {
  return (
    `note: ${name} was recovered first, and its cluster serves. At its start, this member joins that cluster, and takes its ` +
    "data. To continue with this restore instead, stop that cluster, and restore each of its members in the same way"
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
