/** Problems that running members hide until they stop. */

import { isLocal, isSamePlace } from "../../../platform/network/address.ts";
import { mayExchange } from "../../../server/peer/timeline-claim.ts";
import { timelineIn } from "../../cli/connection/metrics.ts";
import { healing, healingRestart, WITHOUT_REPLICA } from "../advice.ts";
import {
  type Answering,
  commandOf,
  type Finding,
  isMoved,
  namesOf,
  needsPeers,
  type Patient,
  type Rule,
} from "../evidence.ts";
import { isDisconnected, obstaclesOf } from "../faults.ts";
import { counted, listed } from "../wording.ts";

const RESTART = "monitor.md#before-a-restart";

export const lostData: Rule = (evidence) => {
  const { answering, voters, majority, hasLeader } = evidence;
  const lost = answering.filter(({ vitals }) => vitals.hasLostData);
  if (lost.length === 0) return [];
  const names = listed(namesOf(lost));
  const foreign = answering.filter(({ metrics }) =>
    lost.some((each) => !mayExchange(timelineIn(metrics), timelineIn(each.metrics))),
  );
  // Beside a second timeline, a member whose timeline is unknown may belong to either.
  const sharesTimeline = ({ id, metrics }: Patient): boolean =>
    foreign.length === 0 || (timelineIn(metrics) !== undefined && !foreign.some((each) => each.id === id));
  const left = voters.filter((voter) => voter.isAlive && !voter.vitals?.hasLostData && sharesTimeline(voter)).length;
  const others =
    foreign.length === 0
      ? "The cluster accepts no writes"
      : `${listed(namesOf(foreign))} ${foreign.length === 1 ? "has" : "have"} another timeline`;
  const common = {
    kind: "data-directory-lost",
    title: `The data directory of ${names} was deleted, moved or replaced`,
    meaning: "Such a member accepts no writes and does not vote. It has its state only as long as its process runs.",
    manual: "backup.md#save-the-data-of-a-deleted-directory",
    members: namesOf(lost),
  };
  if (left >= majority) {
    return {
      ...common,
      severity: "warning",
      ifIgnored: lost.every(({ role }) => role === "replica")
        ? WITHOUT_REPLICA
        : `The cluster has only ${counted(left, "working voter")}, and needs ${majority}.`,
      nextStep: `${hasLeader ? "The other members have all data." : "Wait until the other members have a leader."} If the directory was moved, move it back and restart ${names}.`,
      laterSteps: [{ text: `If it is gone, ${healingRestart(lost)}` }],
    };
  }
  return {
    ...common,
    severity: "critical",
    ifIgnored: `${others}. When a member without its directory stops, the last copy of the data may be gone.`,
    nextStep: "Do not stop or restart any member. Save a backup now, and then restore the cluster from it:",
    command: commandOf(evidence, ["backup", "backups"], answering),
  };
};

const ownReasons = (member: Answering): string[] =>
  obstaclesOf(member).flatMap(({ reason, peer }) => (peer === "" ? [reason.replace(/\.$/, "")] : []));

export const cannotRestart: Rule = ({ answering }) => {
  const members = namesOf(answering.filter((member) => ownReasons(member).length > 0));
  if (members.length === 0) return [];
  const having = (reason: string) => listed(namesOf(answering.filter((member) => ownReasons(member).includes(reason))));
  return {
    kind: "cannot-restart",
    severity: "warning",
    title: `${listed(members)} would not work after a restart`,
    meaning: [...new Set(answering.flatMap(ownReasons))].map((reason) => `${having(reason)}: ${reason}.`).join(" "),
    ifIgnored: "The cluster loses such a member at its next restart, upgrade or crash.",
    nextStep: "Correct this before the member stops.",
    manual: RESTART,
    members,
  };
};

export const cannotReconnect: Rule = ({ answering }) => {
  // Other rules report a member that is down, is partitioned, or knows the cause.
  const others = answering.filter(
    (member) => member.isHeard !== false && needsPeers(member) && ownReasons(member).length === 0,
  );
  const links = others.flatMap((from) =>
    obstaclesOf(from).flatMap(({ reason, peer }) => {
      const to = others.find(({ id }) => id === peer);
      return to === undefined || isDisconnected(from, to) ? [] : [{ from: from.name, to: to.name, reason }];
    }),
  );
  if (links.length === 0) return [];
  const members = [...new Set(links.flatMap(({ from, to }) => [from, to]))].sort();
  return {
    kind: "cannot-reconnect",
    severity: "warning",
    title: `Some members could not connect again: ${listed(members)}`,
    meaning: links.map(({ from, to, reason }) => `From ${from} to ${to}, ${reason}.`).join(" "),
    ifIgnored: "These members lose each other when one of them restarts, or when their open connections break.",
    nextStep:
      "Check their peer certificates, CA files and CRLs, the DNS and the firewall. With TLS, look for `rejected connection on peer endpoint` in their logs.",
    manual: RESTART,
    members,
  };
};

export const sharedClientUrls: Rule = (evidence) => {
  const members = evidence.members.filter((member) => !isMoved(member));
  // On several machines, each member can have a loopback URL beside its own.
  const urlsOf = (all: readonly string[]) => (all.every(isLocal) ? all : all.filter((url) => !isLocal(url)));
  const ownersOf = (url: string) => members.filter(({ clientUrls }) => clientUrls.some((own) => isSamePlace(own, url)));
  // A member may also advertise the URL of a load balancer.
  const shared = members
    .map(({ clientUrls }) => urlsOf(clientUrls))
    .filter((urls) => urls.every((url) => ownersOf(url).length > 1));
  const groups = new Map(shared.flat().map((url) => [namesOf(ownersOf(url)).join(), url]));
  return [...groups.values()].map((url) => ({
    kind: "same-client-url",
    severity: "warning",
    title: `${listed(namesOf(ownersOf(url)))} advertise the same client URL`,
    meaning: `A connection to ${url} reaches only one of them.`,
    ifIgnored: "Clients and commands that read the list of members miss the others, and cannot fail over to them.",
    nextStep: "Give each member a URL of its own in --advertise-client-urls, and restart it.",
    manual: "run.md#run-a-cluster-on-several-machines",
    members: namesOf(ownersOf(url)),
  }));
};

export const damagedBlocks: Rule = (evidence) =>
  evidence.answering.flatMap(({ name, metrics }): Finding[] => {
    const blocks = metrics?.get("quorate_damaged_blocks") ?? 0;
    if (blocks === 0) return [];
    return [
      {
        kind: "damaged-data",
        severity: "warning",
        title: `${name} has ${counted(blocks, "damaged block")} on its disk`,
        meaning: "The damage is in its write-ahead log, or in revisions that no other member has sent.",
        ifIgnored: "The member cannot start from this data. If the other copies are damaged too, the data is lost.",
        ...(evidence.members.length === 1
          ? {
              nextStep: `Do not stop ${name}, which has the only copy. Save a backup now.`,
              command: commandOf(evidence, ["backup", "backups"]),
            }
          : healing(name, `Heal ${name}, and check its disk. Its log names the damaged files.`)),
        manual: "disaster-recovery.md#heal-a-member",
        members: [name],
      },
    ];
  });
