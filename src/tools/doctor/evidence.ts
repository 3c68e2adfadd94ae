/** What the rules judge. Everything here is pure. */

import type { MemberState } from "../../platform/member-state.ts";
import { isSamePlace, isSecureUrl } from "../../platform/network/address.ts";
import { quoted } from "../../server/datadir/etcd/etcd-refusal.ts";
import type { Backups } from "./backups.ts";
import type { Problem } from "./diagnosis.ts";
import { type Fault, faultOf } from "./faults.ts";
import type { DoctorOptions } from "./options.ts";
import type { Survey, SurveyedMember } from "./survey.ts";
import type { Vitals } from "./vitals.ts";

/** What is kept of a survey. */
export interface Sample {
  readonly at: number;
  readonly vitals: ReadonlyMap<string, Vitals>;
}

export interface Findings {
  readonly survey: Survey;
  /** The oldest one first. The last one is at least a second older than the survey. */
  readonly history: readonly Sample[];
  /** By id: when a member that was alive in one survey was no longer alive in the next one. */
  readonly lostAt: ReadonlyMap<string, number>;
  readonly backups: Backups | undefined;
  readonly ownCertificateEndsAt: number | undefined;
  readonly options: DoctorOptions;
}

export interface Patient extends SurveyedMember {
  /** The vitals of the sample before the survey. */
  readonly before: Vitals | undefined;
  /** Whether messages of this member reach others. Undefined if their metrics cannot tell. */
  readonly isHeard: boolean | undefined;
  /** Whether the member takes part in the cluster, or answers with its status. */
  readonly isAlive: boolean;
  readonly state: MemberState | undefined;
  readonly fault: Fault | undefined;
}

export type Answering = Patient & { readonly vitals: Vitals };

export interface Evidence extends Findings {
  readonly members: readonly Patient[];
  readonly voters: readonly Patient[];
  readonly replicas: readonly Patient[];
  readonly answering: readonly Answering[];
  readonly majority: number;
  /** Undefined if there is none, or if it cannot be asked. */
  readonly leader: Answering | undefined;
  readonly hasLeader: boolean;
}

/** A problem of the whole cluster needs no `members`. */
export type Finding = Omit<Problem, "members"> & Partial<Problem>;

/** The steps of a finding. */
export type Advice = Pick<Finding, "nextStep" | "command" | "machine" | "step" | "laterSteps">;

export type Rule = (evidence: Evidence) => Finding | Finding[];

export function evidenceOf(findings: Findings): Evidence {
  const { survey, history } = findings;
  const earlier = history.at(-1)?.vitals;
  // A deposed leader may not know it yet.
  const [first] = survey.members
    .filter(({ vitals, isSuperseded }) => vitals?.hasLeader && !isSuperseded)
    .sort(
      ({ vitals: a }, { vitals: b }) => (b?.term ?? 0) - (a?.term ?? 0) || Number(b?.isLeader) - Number(a?.isLeader),
    );
  const leaderId = first?.vitals?.isLeader ? first.id : first?.vitals?.leaderId;

  /** The leader gets a response to each heartbeat. etcd's `isActive` can stay true for a paused member. */
  const isHeard = (id: string): boolean | undefined => {
    let isActive: boolean | undefined;
    let isMissed = false;
    for (const { id: other, vitals } of survey.members) {
      if (other === id || vitals?.measured === undefined) continue;
      const peer = vitals.measured.peers.get(id);
      const before = earlier?.get(other)?.measured;
      if (peer?.isActive && before !== undefined && peer.receivedBytes > (before.peers.get(id)?.receivedBytes ?? 0))
        return true;
      isMissed ||= before !== undefined && (other === leaderId || id === leaderId || first === undefined);
      isActive ||= peer?.isActive === true;
    }
    return isMissed ? false : (isActive ?? (id === leaderId || undefined));
  };

  const told = survey.members.map((member) => ({
    ...member,
    before: earlier?.get(member.id),
    isHeard: isHeard(member.id),
  }));
  const majority = Math.floor(told.filter(({ role }) => role === "voter").length / 2) + 1;
  const isSeen = (member: (typeof told)[number]): boolean => member.vitals !== undefined || member.isHeard === true;
  // A leader needs a majority. If fewer answer here, the fault is in the way from here to them.
  const isWayClosed =
    first !== undefined && told.filter((each) => each.role === "voter" && isSeen(each)).length < majority;
  const observed = told.map((member) => ({
    ...member,
    isAlive: isSeen(member) || (member.isHeard === undefined && member.isStarted && isWayClosed),
    state: stateOf(survey, member, member.isHeard === true),
  }));
  const members = observed.map((member) => ({ ...member, fault: faultOf(member, observed, survey.at) }));
  const answering = members.filter((member): member is Answering => member.vitals !== undefined);
  return {
    ...findings,
    members,
    voters: members.filter(({ role }) => role === "voter"),
    replicas: members.filter(({ role }) => role === "replica"),
    answering,
    majority,
    leader: answering.find(({ id }) => id === leaderId),
    hasLeader: first !== undefined,
  };
}

function stateOf({ members, looks }: Survey, member: SurveyedMember, isHeard: boolean): MemberState | undefined {
  const { id, vitals, failure } = member;
  if (vitals !== undefined) return vitals.state && { name: vitals.state };
  // A refusal has no id, so it may come from another process at that address.
  if (member.clientUrls.length > 0) return isHeard || isMoved(member) ? undefined : failure?.state;
  if (member.isStarted) return undefined;
  // A new member has no client URL in the list until it has the data.
  const listed = members.flatMap(({ clientUrls }) => clientUrls);
  const unlisted = looks.filter(({ url }) => !listed.some((other) => isSamePlace(url, other)));
  const told = unlisted.map((look) => look.failure?.state).find((state) => state?.name === "joining");
  if (told !== undefined && member.role !== "voter") return told;
  const uploads = members.flatMap(({ metrics }) => metrics?.series("etcd_network_snapshot_send_inflights_total") ?? []);
  return uploads.some(({ labels, value }) => labels["To"] === id && value > 0) ? { name: "joining" } : undefined;
}

/** The join handler gives this peer URL to a member whose address another member has taken. */
export const isMoved = ({ id, peerUrls }: SurveyedMember): boolean => peerUrls.includes(`unix://moved-${id}:0`);

/** Whether the member should have connections to its peers. */
export const needsPeers = (member: Patient): boolean =>
  !isMoved(member) &&
  member.fault === undefined &&
  ["serving", "starting", "joining"].includes(member.state?.name ?? "serving");

export const isPartitioned = (member: Patient): boolean => member.vitals?.hasLeader === false && needsPeers(member);

/** Whether the member lacks entries that were committed a sample earlier, and has applied none since. */
export const isStuckBehind = ({ leader }: Evidence, { vitals, before }: Patient): boolean =>
  vitals !== undefined && vitals.applied === before?.applied && vitals.applied < (leader?.before?.committed ?? 0);

export const namesOf = (members: readonly { readonly name: string }[]): string[] => members.map(({ name }) => name);

/** Returns the oldest vitals of a member within a time, from its current life. */
export function oldestWithin(
  { history, survey }: Evidence,
  { id, vitals }: Answering,
  ms: number,
): { readonly ageMs: number; readonly vitals: Vitals } | undefined {
  const startedAt = vitals.measured?.startedAt ?? 0;
  for (const sample of history) {
    const then = sample.vitals.get(id);
    if (then === undefined || sample.at < survey.at - ms) continue;
    if (Math.abs((then.measured?.startedAt ?? 0) - startedAt) < 2_000)
      return { ageMs: survey.at - sample.at, vitals: then };
  }
  return undefined;
}

/** Returns a line for a shell that runs this program at these members. The default is the voters that answer. */
export function commandOf(
  { options, survey, answering }: Evidence,
  words: readonly string[],
  at: readonly Pick<Patient, "address">[] = answering.filter(({ role }) => role === "voter"),
): string {
  const reached = at.flatMap(({ address }) => address ?? []);
  const urls = reached.length > 0 ? reached : survey.looks.filter(({ isGiven }) => isGiven).map(({ url }) => url);
  const hasUser = options.accessFlags.some((flag) => flag.startsWith("--user="));
  const needsRoot = !hasUser && survey.looks.some(({ hasUsers }) => hasUsers);
  // The flags for TLS may come from variables. A command refuses them beside addresses without TLS.
  const access = options.accessFlags.filter((flag) => flag.startsWith("--user=") || urls.some(isSecureUrl));
  const flags = [`--endpoints=${urls.join(",")}`, ...access, ...(needsRoot ? ["--user=root"] : [])];
  return [options.program, ...words, ...flags].map(quoted).join(" ");
}
