/** Applies the rules, and sums up their problems. Pure. */

import { isSecureUrl } from "../../platform/network/address.ts";
import { NOT_COUNTED } from "../cli/usage/reader.ts";
import { archiveHealth } from "./archive-state.ts";
import type { Diagnosis, MemberHealth, Problem, Severity } from "./diagnosis.ts";
import type { Rule } from "./evidence.ts";
import { type Evidence, isMoved, namesOf, type Patient } from "./evidence.ts";
import { type Look, needsLogin } from "./look.ts";
import { isUpToDate } from "./roles.ts";
import {
  badEndpoints,
  causeOf,
  differentClusters,
  isNothingReachable,
  nothingChecked,
  nothingReachable,
  refusedLogin,
} from "./rules/addresses.ts";
import { archiveProblems } from "./rules/archive.ts";
import { dominantClient } from "./rules/clients.ts";
import { scaledDown } from "./rules/kubernetes.ts";
import { lifecycleStates, movedMembers } from "./rules/lifecycle.ts";
import { frequentElections, slowMembers, waitingForCore } from "./rules/pace.ts";
import { peerFaults } from "./rules/peer-faults.ts";
import { fullPrefixes } from "./rules/prefix-quotas.ts";
import { isStalled, missingProgress } from "./rules/progress.ts";
import { disconnected, evenVoters, membersDown, neverStarted, noLeader, promotable } from "./rules/quorum.ts";
import { withRecoveryStep } from "./rules/recovery.ts";
import { cannotReconnect, cannotRestart, damagedBlocks, lostData, sharedClientUrls } from "./rules/restart.ts";
import { initialMembersWithReplicaFlag, removedMembersInJoin, votersOutsideJoin } from "./rules/roles-and-settings.ts";
import { differentClocks, differentSettings } from "./rules/settings.ts";
import {
  leaderNotPreferred,
  replicaAlarms,
  replicasDown,
  replicasLeftBehind,
  staleReplicas,
  superseded,
  unfinishedMove,
} from "./rules/sites.ts";
import { corrupt, fewFiles, space } from "./rules/space.ts";
import { differentTimelines } from "./rules/timelines.ts";
import {
  certificates,
  clientCertificates,
  damagedBackup,
  missingProtection,
  oldBackup,
  programOf,
  reportedBackup,
  usersOff,
  versions,
} from "./rules/upkeep.ts";
import { wordsFor } from "./states.ts";
import { counted, listed, visible } from "./wording.ts";

const SEVERITIES: readonly Severity[] = ["critical", "warning", "notice", "ok"];

/** The worst one is first. */
export function problemsOf(evidence: Evidence): Problem[] {
  return withRecoveryStep(applyRules(evidence), evidence);
}

/** A cause hides its symptoms. */
function applyRules(evidence: Evidence): Problem[] {
  const apply = (rule: Rule): Problem[] =>
    [rule(evidence)].flat().map((found) => ({ ...found, members: found.members ?? [] }));
  if (isNothingReachable(evidence)) return apply(nothingReachable);
  const lost = apply(lostData);
  // The advice of other rules may be a restart, which would destroy the last copy.
  if (lost[0]?.severity === "critical") return [...lost, ...apply(refusedLogin)];
  // If the list is that of a former site, the operator has already chosen the timeline.
  const timelines = apply(evidence.members.some(({ isSuperseded }) => isSuperseded) ? superseded : differentTimelines);
  // The rules on members would call those of another timeline down, and advise to replace them.
  if (timelines.length > 0)
    return [...timelines, ...lost, ...[corrupt, space, refusedLogin, certificates, archiveProblems].flatMap(apply)];
  const leftBehind = apply(replicasLeftBehind);
  // The advice for a lost majority would promote these replicas beside the restored cluster.
  if (leftBehind[0]?.severity === "critical") return [...leftBehind, ...lost, ...apply(refusedLogin)];
  const faults = apply(peerFaults);
  const stopped = apply(noLeader);
  const slow = apply(slowMembers);
  const works = stopped.length === 0 && evidence.hasLeader;
  const rules = [
    ...[corrupt, space, replicaAlarms, differentClusters, refusedLogin, nothingChecked],
    ...[scaledDown, badEndpoints, lifecycleStates, movedMembers, superseded],
    ...(works ? [membersDown, neverStarted, replicasDown, staleReplicas] : []),
    ...(works && !slow.some(({ kind }) => kind === "slow-disk" || kind === "full-disk")
      ? [disconnected, dominantClient]
      : []),
    ...(works && slow.length === 0 ? [frequentElections, promotable, leaderNotPreferred] : []),
    ...(works
      ? [evenVoters, unfinishedMove, votersOutsideJoin, initialMembersWithReplicaFlag, missingProtection, usersOff]
      : []),
    ...(works ? [removedMembersInJoin] : []),
    ...[damagedBlocks, cannotRestart, cannotReconnect, sharedClientUrls, differentSettings, differentClocks],
    ...[waitingForCore, fewFiles, fullPrefixes, certificates, clientCertificates],
    ...[archiveProblems, damagedBackup, oldBackup, versions],
  ];
  const known = [...lost, ...leftBehind, ...faults, ...stopped, ...slow, ...rules.flatMap(apply)];
  const stalls = works ? apply(() => missingProgress(evidence, known)) : [];
  const stalled = stalls.flatMap(({ members }) => members);
  const isSymptom = ({ kind, members }: Problem): boolean =>
    kind === "member-behind" && members.every((name) => stalled.includes(name));
  const problems = [...known.filter((problem) => !isSymptom(problem)), ...stalls];
  return problems.sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
}

export function diagnosisOf(evidence: Evidence, problems: readonly Problem[]): Diagnosis {
  const isReached = !isNothingReachable(evidence);
  const failed = failedChecks(evidence);
  const diagnosis: Diagnosis = {
    summary: summaryOf(evidence, problems, failed.length),
    severity: problems[0]?.severity ?? "ok",
    problems,
    members: evidence.members.map((member) => healthOf(evidence, member, problems)),
    archive: archiveHealth(evidence),
    unchecked: isReached ? [...failed, ...untriedChecks(evidence)] : [],
    isComplete: isReached && failed.length === 0,
  };
  // Names, addresses, paths and errors come from other people, and can be in any of these texts.
  return JSON.parse(JSON.stringify(diagnosis, (_, value) => (typeof value === "string" ? visible(value) : value)));
}

function summaryOf({ members, replicas, leader }: Evidence, problems: readonly Problem[], failures: number): string {
  const [worst] = problems;
  if (worst !== undefined && worst.severity !== "notice") {
    return `${worst.title}${problems.length > 1 ? ` (and ${counted(problems.length - 1, "more problem")})` : ""}.`;
  }
  const led = leader === undefined ? "" : `, led by ${leader.name}`;
  const notices = problems.length > 0 ? `, with ${counted(problems.length, "notice")}` : "";
  const verdict =
    failures === 0
      ? "The cluster is healthy"
      : `No problem was found, but ${counted(failures, "check")} could not be completed`;
  const including = replicas.length > 0 ? ` including ${counted(replicas.length, "replica")}` : "";
  return `${verdict}: ${counted(members.length, "member")}${including}${led}${notices}.`;
}

const STATES: Readonly<Record<string, string>> = {
  "alarm-corrupt": "data differs",
  "different-histories": "left out by its timeline",
  "alarm-nospace": "out of space",
  "data-directory-lost": "data directory lost",
  "damaged-data": "damaged data",
  "cannot-restart": "cannot restart",
  "slow-disk": "slow disk",
  "full-disk": "full disk",
  "half-alive": "half alive",
  "member-error": "reports an error",
  "member-stalled": "makes no progress",
  "member-behind": "behind",
  "member-cut-off": "partitioned from the leader",
  "replica-cut-off": "partitioned from the leader",
  "replica-alarm": "has an alarm",
  "replica-lag": "behind",
  "member-superseded": "superseded",
  "members-disconnected": "misses a peer",
  "archive-access": "cannot use the archive",
  "archive-unshared": "sees another archive",
  "archive-keys": "wrong keys for the archive",
  "quota-nearly-full": "nearly full",
  "memory-nearly-full": "nearly full",
};

function stateOf(evidence: Evidence, member: Patient, problems: readonly Problem[]): readonly [string, Severity] {
  const { name, vitals, isAlive } = member;
  if (isMoved(member)) return ["has no peer address", "warning"];
  if (member.fault)
    return [member.fault.kind === "address" ? "has a new peer address" : "has a bad certificate", "warning"];
  const stateName = wordsFor(member.state) && member.state?.name;
  const named = stateName && ([stateName, stateName === "joining" ? "notice" : "warning"] as const);
  if (!isAlive)
    return (
      named ?? [member.isStarted ? "unreachable" : "never started", member.role === "replica" ? "warning" : "critical"]
    );
  if (vitals === undefined) return named ?? ["not reachable from here", "warning"];
  const [own] = problems.filter(({ members }) => members.includes(name)).flatMap(({ kind }) => STATES[kind] ?? []);
  if (own !== undefined) return [own, "warning"];
  if (!vitals.hasLeader) return ["has no leader", "warning"];
  if (named !== undefined) return named;
  // A worse problem may hide the finding about the lag.
  if (member.role === "replica" && member.metrics !== undefined && !isUpToDate(member)) return ["behind", "warning"];
  if (isStalled(evidence, member) || problems.some(({ kind }) => kind === "no-progress"))
    return ["makes no progress", "warning"];
  const look = evidence.survey.looks.find(({ url }) => url === member.address);
  const hasGaps = look !== undefined && (look.refusal !== undefined || lacksCertificates(look));
  if (member.metrics === undefined || hasGaps) return [`partly checked, ${programOf(vitals)}`, "notice"];
  return [`healthy, ${programOf(vitals)}`, "ok"];
}

function healthOf(evidence: Evidence, member: Patient, problems: readonly Problem[]): MemberHealth {
  const { name, id, role, vitals, isAlive } = member;
  const leads = vitals?.isLeader ?? (isAlive && evidence.answering.some((other) => other.vitals.leaderId === id));
  const [state, stateSeverity] = stateOf(evidence, member, problems);
  return {
    name,
    id,
    address: member.address ?? member.clientUrls[0] ?? "",
    role: role !== "voter" ? role : leads ? "leader" : vitals === undefined ? "unknown" : "follower",
    priority: member.priority,
    lagMs: member.lagMs,
    isReachable: isAlive || member.state !== undefined,
    state,
    stateSeverity,
    lifecycleState: member.state?.name,
  };
}

const lacksCertificates = ({ url, failure, handshake }: Look): boolean =>
  failure === undefined && isSecureUrl(url) && handshake === undefined;

function untriedChecks(evidence: Evidence): string[] {
  const knowsBackups = evidence.backups !== undefined || reportedBackup(evidence) !== undefined;
  return knowsBackups ? [] : ["Backups: name their directory with --backups."];
}

/** The checks that were tried and gave no result, each with its reason. */
function failedChecks(evidence: Evidence): string[] {
  const { survey, members, answering, backups } = evidence;
  const lines: string[] = [];
  const refusal = survey.looks.find((look) => look.refusal !== undefined)?.refusal;
  if (refusal !== undefined) {
    const why = needsLogin(refusal)
      ? "the cluster tells them only to a user, or only to root. Use --user"
      : refusal.reason === "noLeader"
        ? "a login needs a leader. A client certificate for root needs none"
        : refusal.message;
    lines.push(`${survey.isListed ? "The status of members" : "The names and the status of members"}: ${why}.`);
  } else if (!survey.isListed) lines.push("The list of members: no endpoint tells it. Name a voter in --endpoints.");
  for (const { name, failure, isHeard, clientUrls } of members.filter(({ isAlive, vitals }) => isAlive && !vitals)) {
    const why = failure === undefined ? "its address is unknown" : `${causeOf(failure)} (${clientUrls[0]})`;
    lines.push(`${name}: ${why}.${isHeard ? " The other members reach it." : ""} Add an address of it to --endpoints.`);
  }
  const whyNoLoad = survey.looks.find(({ usage }) => typeof usage === "string" && usage !== NOT_COUNTED)?.usage;
  if (refusal === undefined && whyNoLoad !== undefined) lines.push(`The load: ${whyNoLoad}.`);
  const unmeasured = answering.filter(({ metrics }) => metrics === undefined);
  if (unmeasured.length > 0) {
    const why =
      survey.looks.find(({ url }) => url === unmeasured[0]?.address)?.whyNoMetrics ??
      "another member sends its metrics";
    lines.push(
      `Disk, quota, elections and peers of ${listed(namesOf(unmeasured))}: /metrics cannot be read (${why}). Use --metrics-urls.`,
    );
  }
  for (const { url } of survey.looks.filter(lacksCertificates)) {
    lines.push(`The certificates of ${url}: the TLS handshake that reads them has failed.`);
  }
  if (backups?.newest?.isUnchecked)
    lines.push(`The checksum of ${backups.newest.path}: the file is packed, or you may not read it.`);
  return lines;
}
