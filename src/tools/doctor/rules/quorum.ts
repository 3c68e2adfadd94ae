/** Problems of the majority: members that are missing, or that cannot reach each other. */

import { isSecureUrl } from "../../../platform/network/address.ts";
import { addManual, byJoin, lostMajorityAdvice, replaceAdvice } from "../advice.ts";
import type { Finding } from "../evidence.ts";
import {
  commandOf,
  type Evidence,
  isMoved,
  isPartitioned,
  isStuckBehind,
  namesOf,
  needsPeers,
  type Patient,
  type Rule,
} from "../evidence.ts";
import { isDisconnected, tlsErrorBetween } from "../faults.ts";
import { commonSetup, setupOf } from "../setup.ts";
import { wordsFor } from "../states.ts";
import { counted, listed } from "../wording.ts";
import { causeOf, failedLooks, sinceText } from "./addresses.ts";

const NO_LEADER = "repair.md#find-out-why-there-is-no-leader";

/** `links` are the pairs without a connection. */
export function checkPeers({ members }: Evidence, links: readonly (readonly [Patient, Patient])[]): string {
  const [error] = links.flatMap(([one, other]) => tlsErrorBetween(one, other) ?? []);
  if (error !== undefined)
    return `${error} Correct the peer certificate or --peer-trusted-ca-file. The wrong file can be on either machine.`;
  const urls = members.flatMap(({ peerUrls }) => peerUrls);
  const isPlain = urls.length > 0 && !urls.some(isSecureUrl);
  return `Check the firewall and the routes between their peer URLs.${isPlain ? "" : " With TLS, look for `rejected connection on peer endpoint` in their logs."}`;
}

export const linksOf = ({ members }: Evidence, member: Patient) => members.map((other) => [member, other] as const);

export function whyMissing({ name, isStarted, state, failure, clientUrls }: Patient): string {
  if (!isStarted && state !== undefined) return `The member ${name} is still joining.`;
  if (!isStarted) return `The member ${name} was added, but has never started.`;
  if (failure === undefined) return `No message from ${name} arrives.`;
  return `${name} at ${clientUrls[0]}: ${causeOf(failure)}.`;
}

/** Returns the pairs of running members that have no connection. */
function brokenLinks({ members, leader }: Evidence): (readonly [Patient, Patient])[] {
  const alive = members.filter((member) => member.isAlive && needsPeers(member));
  // Messages can also be lost in one direction, on connections that stay open.
  const isUnheard = (a: Patient, b: Patient): boolean => a === leader && b.isHeard === false;
  const isBroken = (a: Patient, b: Patient): boolean => isDisconnected(a, b) || isUnheard(a, b) || isUnheard(b, a);
  return alive.flatMap((a, at) => alive.slice(at + 1).flatMap((b) => (isBroken(a, b) ? [[a, b] as const] : [])));
}

const hasReplica = (link: readonly Patient[]): boolean => link.some(({ role }) => role === "replica");

/** The word for the members that count for the majority. */
const votersWord = ({ replicas }: Evidence): string => (replicas.length > 0 ? "voters" : "members");

export const withPeerUrl = ({ name, peerUrls }: Patient): string =>
  peerUrls.length > 0 ? `${name} (${peerUrls[0]})` : name;

function linksText(links: readonly (readonly Patient[])[]): string {
  return links.map((pair) => `There is no connection between ${listed(pair.map(withPeerUrl))}.`).join(" ");
}

/** Returns at most one problem. With it, the cluster does not work, and smaller faults between members do not matter. */
export const noLeader: Rule = (evidence) => {
  const { voters, majority, hasLeader, answering, survey } = evidence;
  const missing = voters.filter(({ isAlive }) => !isAlive);
  const hasMajority = voters.length - missing.length >= majority;
  // Without the list, a learner that is down looks like a voter. A leader without a majority would step down.
  if (answering.length === 0 || (hasLeader && (hasMajority || !survey.isListed))) return [];
  const common = {
    severity: "critical",
    ifIgnored:
      "Writes, linearizable reads and logins fail until a majority is connected. No acknowledged write is lost by that.",
    manual: NO_LEADER,
  } as const;
  const healing =
    commonSetup(answering).heals === false ? "" : " A running member may be waiting to heal: its log says so.";
  const start = {
    nextStep: `Start the missing members, or repair the network.${healing}`,
    laterSteps: [lostMajorityAdvice(evidence)],
  };
  if (!hasMajority) {
    const missingWord = missing.some(({ state }) => wordsFor(state)) ? "unavailable" : "unreachable";
    return {
      ...common,
      kind: "no-majority",
      title: `${missing.length} of ${voters.length} ${votersWord(evidence)} ${missingWord}${sinceText(evidence, missing)}, so the cluster has no majority`,
      meaning: `${missing.map(whyMissing).join(" ")} A leader needs ${majority} of the ${voters.length} voters.`,
      ...start,
      members: namesOf(missing),
    };
  }
  const links = brokenLinks(evidence).filter((link) => !hasReplica(link));
  if (links.length > 0) {
    return {
      ...common,
      kind: "members-disconnected",
      title: "The cluster has no leader, because its members cannot reach each other",
      meaning: `Enough members run. ${linksText(links)}`,
      nextStep: checkPeers(evidence, links),
      members: namesOf([...new Set(links.flat())]),
    };
  }
  const failed = failedLooks(evidence);
  const silent = failed.filter(({ failure }) => !failure?.state).map(({ url }) => url);
  const states = failed.map(({ url, failure }) => (failure?.state ? ` At ${url}, ${failure.text}.` : "")).join("");
  // Without the list, members may be missing that nothing here mentions.
  const mayLack = failed.length > 0 || !survey.isListed;
  return {
    ...common,
    kind: "no-leader",
    title: "The cluster has no leader",
    meaning: `${listed(namesOf(answering))} cannot elect one.${states}${silent.length > 0 ? ` No member answers at ${listed(silent)}.` : ""}`,
    ...(mayLack
      ? start
      : {
          nextStep:
            "Read the logs of the members. Elections fail if disks hang, if messages are lost, or if --election-timeout is too short for the network.",
        }),
    members: namesOf(answering),
  };
};

export function reserveText(evidence: Evidence): string {
  const works = (voter: Patient): boolean =>
    voter.isAlive && voter.vitals?.hasLeader !== false && !isStuckBehind(evidence, voter);
  const spare = evidence.voters.filter(works).length - evidence.majority;
  return spare > 0
    ? `The cluster works, and survives the loss of ${counted(spare, "more member")}.`
    : "The cluster works, but stops when one more member fails.";
}

/** The rules in lifecycle.ts and peer-faults.ts explain the other members that are missing. */
export const isSilent = (member: Patient): boolean =>
  !member.isAlive && !wordsFor(member.state) && !isMoved(member) && member.fault === undefined;

export const membersDown: Rule = (evidence) => {
  const members = evidence.members.filter(({ role }) => role !== "replica");
  const down = members.filter((member) => isSilent(member) && member.isStarted);
  if (down.length === 0) return [];
  const isUncertain = down.some(({ isHeard }) => isHeard === undefined);
  const doubt = isUncertain
    ? " Without the metrics of the others, it is unknown whether they have the same trouble."
    : "";
  return {
    kind: "member-down",
    severity: "warning",
    title: `${down.length} of ${members.length} ${members.some(({ role }) => role === "learner") ? "members" : votersWord(evidence)} unreachable${sinceText(evidence, down)}: ${listed(namesOf(down))}`,
    meaning: `${down.map(whyMissing).join(" ")}${doubt}`,
    ifIgnored: reserveText(evidence),
    nextStep: `Check the machine and the process of ${listed(namesOf(down))}, and start it. If it runs already or exits again, its log says why.`,
    laterSteps: [replaceAdvice(evidence)],
    manual: "repair.md#repair-a-cluster",
    members: namesOf(down),
  };
};

export const neverStarted: Rule = (evidence) =>
  evidence.members
    .filter((member) => isSilent(member) && !member.isStarted)
    .map(({ id, name, peerUrls, role }) => ({
      kind: "member-not-started",
      severity: "warning",
      title: `The ${role !== "voter" ? "learner" : "member"} ${name} was added, but has never started`,
      meaning: `The cluster waits for it at ${listed(peerUrls)}.${role !== "voter" ? "" : " It already counts for the majority."}`,
      ifIgnored: role !== "voter" ? "The cluster may refuse to add another learner." : reserveText(evidence),
      nextStep: `${byJoin(evidence, "start it with an empty data directory and the --join of the other members.", "start it with an empty data directory and --initial-cluster-state=existing.")} If it runs already, its log says what it waits for.`,
      laterSteps: [
        { text: "If `quorate heal` has added it, start it with that data and its usual settings." },
        { text: "If it was added by mistake, remove it.", command: commandOf(evidence, ["member", "remove", id]) },
      ],
      manual: addManual(evidence),
      members: [name],
    }));

export const disconnected: Rule = (evidence) => {
  const partitioned: readonly Patient[] = evidence.answering.filter(isPartitioned);
  const links = brokenLinks(evidence).filter((pair) => !pair.some((member) => partitioned.includes(member)));
  const problems = partitioned
    .filter(({ role }) => role !== "replica")
    .map(
      (member): Finding => ({
        kind: "member-cut-off",
        severity: "warning",
        title: `${member.name} runs, but is partitioned from the leader`,
        meaning: `It answers clients, but gets no messages from the leader${member.peerUrls.length > 0 ? ` at its peer URL ${member.peerUrls[0]}` : ""}. Writes through it fail, and its data gets old.`,
        ifIgnored: reserveText(evidence),
        nextStep: checkPeers(evidence, linksOf(evidence, member)),
        manual: NO_LEADER,
        members: [member.name],
      }),
    );
  if (links.length === 0) return problems;
  const members = namesOf([...new Set(links.flat())]);
  return [
    ...problems,
    {
      kind: "members-disconnected",
      severity: "warning",
      title: `Some members cannot reach each other: ${listed(members)}`,
      meaning: linksText(links),
      ifIgnored: links.every(hasReplica)
        ? "The majority does not depend on replicas. But a replica must reach each member that may lead, also after a move to its site."
        : "When the leader fails, the others may be unable to elect a new one.",
      nextStep: checkPeers(evidence, links),
      manual: NO_LEADER,
      members,
    },
  ];
};

/** As etcd requires it for a promotion. */
const READY_SHARE = 0.9;

export const promotable: Rule = (evidence) => {
  const committed = Math.max(...evidence.answering.map(({ before, vitals }) => (before ?? vitals).committed));
  return evidence.answering
    .filter(({ state }) => wordsFor(state) === undefined)
    .filter(({ role }) => role === "learner")
    .filter(({ vitals }) => vitals.hasLeader && vitals.applied >= READY_SHARE * committed)
    .map((member) => ({ ...member, ...setupOf(member) }))
    .map(({ id, name, join }) => ({
      kind: "learner-ready",
      severity: "notice",
      title: `The learner ${name} has caught up, and can be promoted`,
      meaning: "A learner has a copy of the data, but does not vote.",
      ifIgnored: "It does not help the cluster to survive the loss of a member.",
      nextStep: join
        ? "It has --join, and promotes itself when it keeps up. If it stays a learner, read its log, or give it a vote:"
        : "Give it a vote, unless it is meant to stay a learner:",
      command: commandOf(evidence, ["member", "promote", id]),
      manual: "change.md#add-a-member-by-hand",
      members: [name],
    }));
};

/** A cluster with a learner or a missing member is being changed or repaired. With replicas, `unfinishedMove` applies. */
export const evenVoters: Rule = (evidence) => {
  const { members, survey } = evidence;
  const { size } = commonSetup(members);
  const { length } = members;
  if (!survey.isListed || length % 2 === 1 || members.some(({ role, isAlive }) => role !== "voter" || !isAlive))
    return [];
  return {
    kind: "even-voters",
    severity: "notice",
    title: `The cluster has an even number of voters: ${length}`,
    meaning: `It stops when it loses ${counted(length / 2, "member")}, like a cluster of ${length - 1}.`,
    ifIgnored: "One more member can fail, without any gain in safety.",
    nextStep: `Add a member${length > 2 ? ", or remove one" : ""}.${size === undefined ? "" : ` Set --cluster-size, which is ${size}, to the new number.`}`,
    manual: addManual(evidence),
  };
};
