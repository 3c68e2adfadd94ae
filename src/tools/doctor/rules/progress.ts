/** Members that have contact with their leader, but get no work done. */

import { WITHOUT_REPLICA } from "../advice.ts";
import type { Problem } from "../diagnosis.ts";
import { type Advice, type Evidence, type Finding, namesOf, type Patient } from "../evidence.ts";
import { isDisconnected } from "../faults.ts";
import { losesEntries } from "../lost-entries.ts";
import { wordsFor } from "../states.ts";
import { listed } from "../wording.ts";
import { withPeerUrl } from "./quorum.ts";

const MANUAL = "troubleshooting.md#heartbeats-arrive-but-writes-time-out";
/** These problems already say why a member makes no progress. */
const CAUSES = /^((slow|full)-disk|(member|replica)-(cut-off|down)|alarm-corrupt|replica-alarm)$/;

interface Stall {
  readonly member: Patient;
  /** A sentence. */
  readonly sign: string;
  /** The members at the other end of the suspected links. */
  readonly peers: readonly Patient[];
}

function hasStuckWrites({ vitals, before }: Patient): boolean {
  if (!vitals?.measured?.pending || !before?.measured?.pending) return false;
  return vitals.committed === before.committed && vitals.applied >= vitals.committed;
}

function stallOf(evidence: Evidence, member: Patient): Stall | undefined {
  const { leader, members } = evidence;
  const { id, name, vitals } = member;
  if (!member.isAlive || member.fault !== undefined || wordsFor(member.state) !== undefined) return undefined;
  const reported = vitals?.hindrance;
  if (reported !== undefined) {
    const peers = members.filter((peer) => reported.peers.includes(peer.id));
    return { member, sign: `${name} reports: ${reported.text}.`, peers };
  }
  if (leader !== undefined && (leader.vitals.stalledPeers?.includes(id) ?? losesEntries(evidence, id)))
    return { member, sign: `${name} gets heartbeats, but acknowledges no entries.`, peers: [leader] };
  if (hasStuckWrites(member)) return { member, sign: `Writes wait at ${name}, and none is committed.`, peers: [] };
  return vitals?.failsReads ? { member, sign: `A linearizable read at ${name} has failed.`, peers: [] } : undefined;
}

export const isStalled = (evidence: Evidence, member: Patient): boolean => stallOf(evidence, member) !== undefined;

function explanationOf({ members }: Evidence, stalls: readonly Stall[]): Pick<Finding, "meaning"> & Advice {
  const signs = stalls.map(({ sign }) => sign).join(" ");
  const links = stalls.flatMap(({ member, peers }) =>
    peers.map(
      (peer) => `between ${listed(members.filter((each) => each === member || each === peer).map(withPeerUrl))}`,
    ),
  );
  const names = listed(namesOf(stalls.map(({ member }) => member)));
  const machines = `the log, the disk and the processor of ${names}`;
  if (stalls.every(({ member }) => ["disk", "backlog"].includes(member.vitals?.hindrance?.cause ?? "")))
    return { meaning: signs, nextStep: `Check ${machines}.` };
  const mtu =
    "Test the MTU in both directions: `ping -M do -s 1472 HOST` must pass if the interface has an MTU of 1500. If only smaller packets pass, lower the MTU or repair the tunnel.";
  if (links.length === 0)
    return {
      meaning: signs,
      nextStep: `Check ${machines}.`,
      laterSteps: [{ text: `If they are fine, check the links to the other members. ${mtu}` }],
    };
  return {
    meaning: `${signs} The likely cause is the link ${[...new Set(links)].join(", and the link ")}. Heartbeats also cross a link that is slow or drops large packets.`,
    nextStep: mtu,
    laterSteps: [{ text: `If large packets pass, check the bandwidth, and ${machines}.` }],
  };
}

/** `known` are the problems that the other rules have found. */
export function missingProgress(evidence: Evidence, known: readonly Problem[]): Finding[] {
  const { members, voters, majority, leader } = evidence;
  const causes = known.filter(({ kind }) => CAUSES.test(kind));
  if (causes.some(({ severity }) => severity === "critical")) return [];
  const stalls = members.flatMap((member) => stallOf(evidence, member) ?? []);
  const ofVoters = stalls.filter(({ member }) => member.role === "voter");
  const working = voters.filter(({ isAlive }) => isAlive).length - ofVoters.length;
  const commits = leader?.before !== undefined && leader.vitals.committed > leader.before.committed;
  const isLeaderStuck =
    leader !== undefined && (leader.vitals.hindrance?.cause === "no commit" || hasStuckWrites(leader));
  const isExplained = ofVoters.every(({ member }) => causes.some((cause) => cause.members.includes(member.name)));
  if (!isExplained && !commits && (isLeaderStuck || working < majority)) {
    return [
      {
        kind: "no-progress",
        severity: "critical",
        title: "The cluster has a leader, but makes no progress",
        ...explanationOf(evidence, ofVoters),
        ifIgnored: "Writes time out, even if reads still work. No acknowledged write is lost by that.",
        manual: MANUAL,
        members: namesOf(ofVoters.map(({ member }) => member)),
      },
    ];
  }
  return stalls.flatMap((stall) => stalledMember(evidence, stall, known) ?? []);
}

function stalledMember(evidence: Evidence, stall: Stall, known: readonly Problem[]): Finding | undefined {
  const { member, peers } = stall;
  const find = (kinds: RegExp) => known.find(({ kind, members }) => kinds.test(kind) && members.includes(member.name));
  const hasNoLink = member.isHeard === false || peers.some((peer) => isDisconnected(member, peer));
  if (find(CAUSES) || (hasNoLink && find(/^members-disconnected$/))) return undefined;
  // Beside a symptom, a finding is only useful if it names a link.
  if (peers.length === 0 && find(/^(members-disconnected|half-alive|member-behind|replica-lag)$/)) return undefined;
  const behind = find(/^member-behind$/);
  return {
    kind: behind?.kind ?? "member-stalled",
    severity: "warning",
    title: behind?.title ?? `${member.name} runs, but makes no progress`,
    ...explanationOf(evidence, [stall]),
    ifIgnored:
      member.role === "replica"
        ? WITHOUT_REPLICA
        : "Its clients wait, or are sent to other members. If another member fails, the cluster may stop.",
    manual: MANUAL,
    members: [member.name],
  };
}
