/** Problems of members that run, but too slowly. */

import { WITHOUT_REPLICA } from "../advice.ts";
import { aboutFiles, hasFullDisk, whatToDelete } from "../disk-files.ts";
import type { Finding } from "../evidence.ts";
import { type Answering, commandOf, type Evidence, oldestWithin, type Rule } from "../evidence.ts";
import { isDisconnected } from "../faults.ts";
import { wordsFor } from "../states.ts";
import type { Measured } from "../vitals.ts";
import { counted, MINUTE_MS, percent, spanText } from "../wording.ts";

const HALF_ALIVE = "repair.md#a-slow-or-partitioned-member";
/** The mean time of a synced write. A good disk needs a hundredth of it. */
const SLOW_SYNC_MS = 250;
/** A slow disk, too, may end no write between two samples. */
const HANG_WINDOW_MS = 3_500;
const DISK_WINDOW_MS = 5 * MINUTE_MS;
/** With fewer writes in that window, one slow write would decide. */
const ENOUGH_SYNCS = 20;
const BEHIND_ENTRIES = 1_000;
const CORE_WAIT_SHARE = 0.25;
const ELECTIONS = { count: 4, withinMs: 15 * MINUTE_MS };

/** Returns at most one problem for each member: the one that explains the others. */
export const slowMembers: Rule = (evidence) =>
  evidence.answering.flatMap(
    (member) =>
      fullDisk(evidence, member) ?? slowDisk(evidence, member) ?? halfAlive(member) ?? behind(evidence, member) ?? [],
  );

function meanSyncMs(now: Measured, then: Measured | undefined, leastSyncs: number): number {
  if (then === undefined || now.syncs - then.syncs < leastSyncs) return 0;
  return (1_000 * (now.syncSeconds - then.syncSeconds)) / (now.syncs - then.syncs);
}

/** A write that hangs is in no metric yet. It shows as work that waits while no write ends. */
function isHanging({ leader, voters }: Evidence, member: Answering): boolean {
  const { vitals, before, isHeard } = member;
  const [now, then] = [vitals.measured, before?.measured];
  if (now === undefined || then === undefined || now.syncs !== then.syncs) return false;
  const isUnfit = now.quorate?.isFit === false;
  if ((isUnfit || voters.length === 1) && now.pending > 0 && then.pending > 0) return true;
  if (!vitals.hasLeader || leader?.before === undefined || leader === member) return false;
  if (isDisconnected(leader, member)) return false;
  const hasWork = leader.before.committed > vitals.applied || leader.vitals.committed > leader.before.committed;
  // etcd answers no heartbeat while it waits for its disk.
  return hasWork && (now.quorate === undefined ? isHeard === false : isUnfit);
}

function fullDisk({ voters, answering, majority }: Evidence, member: Answering): Finding | undefined {
  if (!hasFullDisk(member)) return undefined;
  const { name, role } = member;
  const fullVoters = answering.filter((other) => other.role === "voter" && hasFullDisk(other));
  const stopsWrites = role === "voter" && voters.length - fullVoters.length < majority;
  return {
    kind: "full-disk",
    severity: stopsWrites ? "critical" : "warning",
    title: `The disk of ${name} is full`,
    meaning: `The member waits for room, and continues by itself when there is some.${aboutFiles(member)}`,
    ifIgnored:
      role === "replica"
        ? WITHOUT_REPLICA
        : stopsWrites
          ? "Puts and new leases fail, because no majority of the voters has room. Other requests may time out."
          : "Requests through this member time out. If another member fails, all writes wait for this disk.",
    nextStep: `Free space on the disk of ${name}, or enlarge it. ${whatToDelete(member)}`,
    manual: "limits.md#a-full-disk",
    members: [name],
  };
}

function slowDisk(evidence: Evidence, member: Answering): Finding | undefined {
  const { name, vitals, before } = member;
  if (vitals.measured === undefined) return undefined;
  const recent = oldestWithin(evidence, member, DISK_WINDOW_MS)?.vitals.measured;
  const lately = oldestWithin(evidence, member, HANG_WINDOW_MS)?.vitals.measured;
  const hasSynced = lately !== undefined && lately.syncs !== vitals.measured.syncs;
  const isWaiting = isHanging(evidence, member);
  const ms = Math.max(
    isWaiting ? meanSyncMs(vitals.measured, lately, 1) : 0,
    meanSyncMs(vitals.measured, before?.measured, 1),
    meanSyncMs(vitals.measured, recent, ENOUGH_SYNCS),
  );
  const hangs = isWaiting && !hasSynced;
  if (!hangs && ms < SLOW_SYNC_MS) return undefined;
  const successor = evidence.answering.find(({ role, isHeard, vitals: other, before: then }) => {
    const isFast = other.measured !== undefined && meanSyncMs(other.measured, then?.measured, 1) < SLOW_SYNC_MS / 4;
    return !other.isLeader && role === "voter" && isHeard && isFast && other.applied >= (before?.committed ?? 0);
  });
  const canMove = vitals.isLeader && !hangs && successor !== undefined;
  return {
    kind: "slow-disk",
    severity: hangs && evidence.voters.length <= 2 && member.role === "voter" ? "critical" : "warning",
    title: hangs ? `The disk of ${name} hangs` : `The disk of ${name} is slow: a write takes ${Math.round(ms)} ms`,
    meaning: hangs
      ? `Entries wait for its log, but no write has ended for seconds.${vitals.measured.quorate ? "" : " With etcd, a network that loses its answers to the leader looks the same."}`
      : "Each change waits for a synced write on a majority of the members. A good disk needs less than 10 ms.",
    ifIgnored:
      member.role === "replica"
        ? WITHOUT_REPLICA
        : "Requests through this member are slow or time out. If another member fails, all writes wait for this disk.",
    nextStep: `Check the disk of ${name}, and stop other programs that use it. Move the member to a local SSD.${canMove ? ` Until then, let ${successor.name} lead:` : ""}`,
    ...(canMove && { command: commandOf(evidence, ["move-leader", successor.id], [member]) }),
    manual: HALF_ALIVE,
    members: [name],
  };
}

/** A lack of memory belongs to the alarm that it has raised. */
function halfAlive({ name, vitals, role }: Answering): Finding | undefined {
  const error = vitals.errors.find(({ kind }) => kind !== "out-of-memory");
  if (error === undefined) return undefined;
  const hasResigned = error.kind === "resigned";
  return {
    kind: hasResigned ? "half-alive" : "member-error",
    severity: "warning",
    title: hasResigned ? `${name} ${error.text}` : `${name} reports an error: ${error.text}`,
    meaning: "The member runs, but cannot do its work as it should.",
    ifIgnored:
      role === "replica"
        ? WITHOUT_REPLICA
        : "Its own clients wait. If another member fails, the whole cluster becomes as slow as this one.",
    nextStep: `Read the log of ${name}, and check the disk, the processor and the swap of its machine.`,
    manual: HALF_ALIVE,
    members: [name],
  };
}

/** Compares with what was committed a sample earlier, because members are not asked at the same instant. */
function behind({ answering, leader }: Evidence, member: Answering): Finding | undefined {
  const { name, vitals, before, isHeard } = member;
  if (before === undefined || !vitals.hasLeader || wordsFor(member.state)) return undefined;
  // A distant replica of a busy cluster is always many entries behind, so `staleReplicas` judges it by time.
  if (member.role === "replica" && member.metrics !== undefined) return undefined;
  // Then the network is the cause.
  if (leader !== undefined && (isHeard === false || isDisconnected(leader, member))) return undefined;
  const lag = Math.max(...answering.map((other) => other.before?.committed ?? 0)) - vitals.applied;
  const isStuck = vitals.applied === before.applied;
  if (lag < (isStuck ? 1 : BEHIND_ENTRIES)) return undefined;
  return {
    kind: "member-behind",
    severity: "warning",
    title: `${name} is ${counted(lag, "entry", "entries")} behind`,
    meaning: isStuck
      ? "It applies no entries at the moment. It may be loading a snapshot, or defragmenting."
      : "It applies entries, but has not caught up. That is normal for a while after a start.",
    ifIgnored:
      member.role === "replica"
        ? WITHOUT_REPLICA
        : "Its clients wait, or read old data. If another member fails, writes wait until it has caught up.",
    nextStep: `If this lasts, read the log of ${name}, and check its network, its disk and its processor.`,
    manual: "capacity.md#hardware-requirements-and-sizing",
    members: [name],
  };
}

/** A notice, because the cluster works. Other rules warn if the member falls behind or loses the leadership. */
export const waitingForCore: Rule = ({ answering }) =>
  answering.flatMap(({ name, vitals }): Finding | [] => {
    const share = vitals.measured?.quorate?.coreWait;
    if (!share || share < CORE_WAIT_SHARE) return [];
    return {
      kind: "waits-for-core",
      severity: "notice",
      title: `${name} has waited for a core during ${percent(share)} of the last minute`,
      meaning: "One thread serves all requests of a member. Other programs, or a CPU limit, keep it from running.",
      ifIgnored: "Requests through this member are slow. While it leads, all writes are slow.",
      nextStep: `Give ${name} a higher CPU weight: CPUWeight= in systemd, cpu_shares in Compose, or the CPU request in Kubernetes. Remove its CPU limit, or move other programs off its machine.`,
      manual: "run.md#share-a-machine-with-other-programs",
      members: [name],
    };
  });

export const frequentElections: Rule = (evidence) => {
  const [worst] = evidence.answering
    // A replica on a bad link loses and finds the same leader without any election.
    .filter(({ role }) => role !== "replica")
    .flatMap((member) => {
      const { measured } = member.vitals;
      if (measured?.startedAt === undefined) return [];
      const old = oldestWithin(evidence, member, ELECTIONS.withinMs);
      // The first leader of a life is no change.
      const life = { count: measured.leaderChanges - 1, ms: evidence.survey.at - measured.startedAt };
      const then = old?.vitals.measured?.leaderChanges ?? measured.leaderChanges;
      return [life, { count: measured.leaderChanges - Math.max(1, then), ms: old?.ageMs ?? 0 }];
    })
    // A count over a longer time does not tell when the elections were.
    .filter(({ count, ms }) => count >= ELECTIONS.count && ms <= ELECTIONS.withinMs)
    .sort((a, b) => b.count - a.count);
  if (worst === undefined) return [];
  return {
    kind: "frequent-elections",
    severity: "warning",
    title: `The leader has changed ${worst.count} times in the last ${spanText(worst.ms)}`,
    meaning: "Members miss the heartbeats of the leader, unless an operator has moved or restarted it.",
    ifIgnored: "Requests wait or fail during each election.",
    nextStep:
      "Check the disks, the processors and the network of the members. For distant members, raise --election-timeout.",
    manual: "capacity.md#hardware-requirements-and-sizing",
  };
};
