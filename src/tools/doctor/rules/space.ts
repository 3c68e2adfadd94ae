/** Alarms, and the limits that lead to them. */

import { sizeText } from "../../cli/terminal/size-text.ts";
import { corruptionAdvice, withAdvice } from "../advice.ts";
import { aboutFiles, hasFullDisk, isStoreLargest, whatToDelete } from "../disk-files.ts";
import type { Advice, Finding } from "../evidence.ts";
import { type Answering, commandOf, type Evidence, namesOf, oldestWithin, type Rule } from "../evidence.ts";
import { configuredQuotaOf, settingOf } from "../setup.ts";
import type { Vitals } from "../vitals.ts";
import { counted, HOUR_MS, listed, percent, spanText } from "../wording.ts";

const QUOTA = "capacity.md#disk-quota-and-the-alarm-nospace";
const MEMORY = "capacity.md#memory";
const SETTING = "auto-compaction-before-quota";
export const NEARLY_FULL = 0.8;
/** From this share of current data on, compactions before the quota follow each other closely. The member warns at the same share. */
const CROWDED = 0.8;
/** Below this share of the quota, unused space and history matter only if they are huge. */
const NOTABLE = 0.4;
const HUGE = { unusedBytes: 500e6, oldRevisions: 1_000_000 };
/** An offered compaction keeps these for watches that lag, unless the space is short. */
const KEPT_REVISIONS = 1_000;

const refusedWrites = (full: readonly Answering[]): string =>
  full.every(({ role }) => role === "replica")
    ? "At 100 %, a replica raises the alarm NOSPACE, which does not stop the other members."
    : "At 100 %, the alarm NOSPACE stops all puts and new leases.";

/** The quota of etcd limits its file. Quorate frees unused space by itself. */
const usedOf = ({ measured, size, sizeInUse }: Vitals): number => (measured?.quorate === undefined ? size : sizeInUse);
const shareOf = (vitals: Vitals): number => usedOf(vitals) / (vitals.quota ?? Number.POSITIVE_INFINITY);
const unusedOf = (vitals: Vitals): number => usedOf(vitals) - vitals.sizeInUse;
const heapOf = ({ measured }: Vitals): number => measured?.quorate?.heap ?? 0;
const heapShareOf = (vitals: Vitals): number =>
  heapOf(vitals) / (vitals.measured?.quorate?.heapQuota || Number.POSITIVE_INFINITY);
const fileShareOf = ({ measured }: Vitals): number =>
  measured?.maxOpenFiles ? measured.openFiles / measured.maxOpenFiles : 0;
const revisionOf = ({ answering }: Evidence): number => Math.max(...answering.map(({ vitals }) => vitals.revision));

/** Returns the members for which `measure` reaches the limit, the worst one first. */
const above = ({ answering }: Evidence, measure: (vitals: Vitals) => number, limit: number): Answering[] =>
  answering.filter(({ vitals }) => measure(vitals) >= limit).sort((a, b) => measure(b.vitals) - measure(a.vitals));

/** Returns the names of the members that have raised an alarm, or undefined if it does not stop the cluster. */
function raisedBy({ answering, members, replicas, leader }: Evidence, type: string): string[] | undefined {
  // A member that is partitioned may still have an alarm that was cleared.
  const alarms = (leader === undefined ? answering.filter(({ role }) => role !== "replica") : [leader])
    .flatMap(({ vitals }) => vitals.alarms)
    .filter((alarm) => alarm.type === type && !replicas.some(({ id }) => id === alarm.memberId));
  const ids = new Set(alarms.flatMap(({ memberId }) => memberId ?? []));
  return alarms.length === 0 ? undefined : [...ids].map((id) => members.find((member) => member.id === id)?.name ?? id);
}

const compaction = (evidence: Evidence, revision: number): string =>
  commandOf(evidence, ["compaction", String(revision), "--physical", "--command-timeout=10m"]);

const defrag = (evidence: Evidence, members?: readonly Answering[]): string =>
  commandOf(evidence, ["defrag", "--command-timeout=10m"], members);

/** Undefined for etcd and for replicas, which do not have the setting. */
function compactsBeforeQuota(member: Answering): boolean | undefined {
  const value = settingOf(member, SETTING);
  return value === undefined ? undefined : value === "true";
}

const isLimitedByDisk = (member: Answering): boolean =>
  (member.vitals.quota ?? Number.POSITIVE_INFINITY) < (configuredQuotaOf(member) ?? 0);

/** Whether other files have lowered the quota. The history is then not the cause, and dropping it cannot be undone. */
const isDisplaced = (member: Answering): boolean => isLimitedByDisk(member) && !isStoreLargest(member);

/** Returns a sentence if the member compacts before a quota that its current data nearly fills. */
function aboutCrowding(member: Answering, quota: "disk" | "memory"): string {
  const used = (quota === "disk" ? shareOf : heapShareOf)(member.vitals);
  const history = member.vitals.measured?.quorate?.history[quota];
  // The member has no measurement just after a compaction. It lets the history take at most half of the remaining room.
  const current = history === undefined ? 2 * used - 1 : used * (1 - history);
  return compactsBeforeQuota(member) && current >= CROWDED
    ? " So little room is left for history that compactions become frequent. They slow the writes, and can fail paged lists and watches."
    : "";
}

/** Returns sentences that follow one about the used disk or memory. */
function aboutHistory(member: Answering, quota: "disk" | "memory"): string {
  const share = member.vitals.measured?.quorate?.history[quota];
  const size = share === undefined ? "" : ` ${percent(share)} of that is history.`;
  const isSet = compactsBeforeQuota(member);
  if (isSet === undefined) return size;
  return isSet
    ? `${size} --${SETTING} is set, so only current data can fill the quota.`
    : `${size} With --${SETTING}, the members compact the oldest history before a quota is reached.`;
}

/** Returns sentences that follow one about the used quota. */
const aboutDisk = (member: Answering): string =>
  `${isDisplaced(member) ? "" : aboutHistory(member, "disk")}${isLimitedByDisk(member) ? aboutFiles(member) : ""}`;

const freeDisk = (member: Answering): string =>
  `Give the disk of ${member.name} more free space. ${whatToDelete(member)}`;

/** Chooses the remedy by what fills the disk or the store. `more` clears an alarm. */
function makeRoom(evidence: Evidence, member: Answering, ...more: string[]): Advice {
  const { vitals } = member;
  if (isLimitedByDisk(member) && shareOf(vitals) > heapShareOf(vitals)) {
    const shrink =
      "If the disk cannot grow, make the store smaller. `quorate space` shows which keys and how much history it has.";
    const texts = [
      ...(isStoreLargest(member) ? [shrink] : []),
      ...(more.length > 0 ? ["Run the doctor again. A member that has room clears its own alarm."] : []),
    ];
    return { nextStep: freeDisk(member), laterSteps: texts.map((text) => ({ text })) };
  }
  const revision = revisionOf(evidence);
  const last = more.length > 0 ? ", and clear the alarm" : "";
  const blocks =
    vitals.measured?.quorate === undefined ? " A member of etcd serves no requests while it defragments." : "";
  if (unusedOf(vitals) > usedOf(vitals) / 2) {
    return {
      nextStep: `${sizeText(unusedOf(vitals))} of the store are unused.${blocks} Give them back${last}:`,
      command: [defrag(evidence), ...more].join(" && "),
    };
  }
  if (evidence.answering.some((member) => member.vitals.measured?.compactRevision === revision) || revision <= 1) {
    return {
      nextStep: `There is no history to drop. Delete keys that are not needed, and run the doctor again.`,
      laterSteps: [
        {
          text: `If all keys are needed, restart the members with a higher limit${last}.`,
        },
      ],
    };
  }
  return {
    nextStep: `Compact the history.${blocks} This drops all earlier revisions for good, and frees their space${more.length > 0 ? " and clears the alarm" : ""}:`,
    laterSteps: [
      {
        text: "If you need the history, or if that frees too little, delete keys, or raise the limit.",
      },
    ],
    command: [compaction(evidence, revision), defrag(evidence), ...more].join(" && "),
  };
}

function forecast(evidence: Evidence, member: Answering, share: (vitals: Vitals) => number): string {
  const old = oldestWithin(evidence, member, HOUR_MS);
  if (old === undefined) return "";
  const growth = share(member.vitals) - share(old.vitals);
  const span = spanText(old.ageMs).replace(/^1 /, "");
  if (growth <= 0) return ` It has not grown in the last ${span}.`;
  const left = Math.max(0, 1 - share(member.vitals));
  return ` At the rate of the last ${span}, that is in about ${spanText((left / growth) * old.ageMs)}.`;
}

function noSpace(evidence: Evidence): Finding | undefined {
  const members = raisedBy(evidence, "NOSPACE");
  const lacksMemory = ({ vitals }: Answering): boolean =>
    vitals.errors.some(({ kind }) => kind === "out-of-memory") || heapShareOf(vitals) >= 0.9;
  const answering = evidence.answering.filter(({ role }) => role !== "replica");
  const short = answering.find(lacksMemory);
  const fullest = short ?? above({ ...evidence, answering }, shareOf, 0)[0];
  if (members === undefined || fullest === undefined) return undefined;
  const { name, vitals } = fullest;
  const disarm = commandOf(evidence, ["alarm", "disarm"]);
  const hasRoom = short === undefined && vitals.quota !== undefined && shareOf(vitals) < NOTABLE;
  const why = isLimitedByDisk(fullest) ? ", which is what fits on its disk" : "";
  const ofQuota = vitals.quota === undefined ? "" : ` of its quota of ${sizeText(vitals.quota)}${why}`;
  return {
    kind: "alarm-nospace",
    severity: "critical",
    title: `The cluster refuses writes: the alarm NOSPACE is active${members.length > 0 ? ` for ${listed(members)}` : ""}`,
    meaning:
      short === undefined
        ? `${name} uses ${sizeText(usedOf(vitals))}${ofQuota}.${hasRoom ? "" : aboutDisk(fullest)}`
        : `${name} is out of memory for keys, not of disk space. Its limit is --max-old-space-size in NODE_OPTIONS.${heapOf(vitals) > 0 ? ` Keys, history and leases take ${sizeText(heapOf(vitals))}.` : ""}${aboutHistory(fullest, "memory")}`,
    ifIgnored: "Puts and new leases fail. Reads, deletes and compactions work.",
    ...(hasRoom
      ? { nextStep: "There is room again. Clear the alarm:", command: disarm }
      : makeRoom(evidence, fullest, disarm)),
    manual: short === undefined ? QUOTA : MEMORY,
    members,
  };
}

function nearlyFull(evidence: Evidence): Finding | undefined {
  const full = above(evidence, shareOf, NEARLY_FULL);
  // A disk that is full has its own finding.
  const worst = full.find((member) => !hasFullDisk(member));
  if (worst === undefined) return undefined;
  const { name, vitals } = worst;
  const limit = isLimitedByDisk(worst) ? "what fits on its disk" : "--quota-backend-bytes";
  // Another program can take so much of the disk that the quota falls far below the store.
  const isOver = shareOf(vitals) > 1;
  const uses = `It uses ${sizeText(usedOf(vitals))} of ${sizeText(vitals.quota ?? 0)} (${limit}), including the history.`;
  const when = isOver ? "" : forecast(evidence, worst, shareOf);
  const finding = {
    kind: "quota-nearly-full",
    severity: "warning",
    title: `The store of ${name} takes ${isOver ? "more than" : `${percent(shareOf(vitals))} of`} its quota`,
    manual: QUOTA,
    members: namesOf(full),
  } as const;
  const otherVoters = evidence.voters.length - full.filter(({ role }) => role === "voter").length;
  // The history of the whole cluster is too high a price for the disks of a minority.
  if (full.every(isLimitedByDisk) && otherVoters >= evidence.majority) {
    return {
      ...finding,
      meaning: `${uses}${aboutFiles(worst)}`,
      ifIgnored: `At 100 %, there is no alarm. ${name} falls behind when its disk is full, and the others continue.${when}`,
      nextStep: freeDisk(worst),
    };
  }
  return {
    ...finding,
    meaning: `${uses}${aboutDisk(worst)}${aboutCrowding(worst, "disk")}`,
    ifIgnored: `${refusedWrites(full)}${when}`,
    ...makeRoom(evidence, worst),
  };
}

function memoryNearlyFull(evidence: Evidence): Finding | undefined {
  const full = above(evidence, heapShareOf, NEARLY_FULL);
  const [worst] = full;
  if (worst === undefined) return undefined;
  return {
    kind: "memory-nearly-full",
    severity: "warning",
    title: `The keys of ${worst.name} take ${percent(heapShareOf(worst.vitals))} of the memory for them`,
    meaning: `Keys, history and leases take ${sizeText(heapOf(worst.vitals))}.${aboutHistory(worst, "memory")}${aboutCrowding(worst, "memory")} The limit follows from --max-old-space-size in NODE_OPTIONS.`,
    ifIgnored: `${refusedWrites(full)}${forecast(evidence, worst, heapShareOf)}`,
    ...makeRoom(evidence, worst),
    manual: MEMORY,
    members: namesOf(full),
  };
}

function neverCompacted(evidence: Evidence): Finding | undefined {
  const members = above(evidence, ({ measured, revision }) => (measured ? revision : 0), 1);
  const vitals = members.find((member) => !isDisplaced(member) && !hasFullDisk(member))?.vitals;
  if (vitals?.measured === undefined || vitals.measured.compactRevision > 0) return undefined;
  if (evidence.answering.some(compactsBeforeQuota)) return undefined;
  const { revision, measured } = vitals;
  const old = revision - measured.keys;
  const isNotable = old > measured.keys && vitals.sizeInUse >= NOTABLE * (vitals.quota ?? Number.POSITIVE_INFINITY);
  if (!isNotable && old < HUGE.oldRevisions) return undefined;
  const canCompactBeforeQuota = evidence.answering.some((member) => compactsBeforeQuota(member) === false);
  return {
    kind: "never-compacted",
    severity: "notice",
    title: `The history was never compacted: ${counted(revision, "revision")} for ${counted(measured.keys, "key")}`,
    meaning: `The store keeps every earlier value, and has grown to ${sizeText(vitals.sizeInUse)}.`,
    ifIgnored: "It grows with each write until it reaches the quota, and the cluster then refuses writes.",
    nextStep: `Give the members --auto-compaction-retention=8h${canCompactBeforeQuota ? ` and --${SETTING}` : ""}. This drops the older revisions now, for good:`,
    command: compaction(evidence, revision - Math.min(KEPT_REVISIONS, Math.floor(revision / 10))),
    manual: "capacity.md#compact-the-history",
  };
}

function fragmented(evidence: Evidence): Finding | undefined {
  const members = above(evidence, (vitals) => unusedOf(vitals) / vitals.size, 0.5).filter(
    ({ vitals, role }) => role === "voter" && (shareOf(vitals) >= NOTABLE || unusedOf(vitals) >= HUGE.unusedBytes),
  );
  const [worst] = members;
  if (worst === undefined) return undefined;
  return {
    kind: "unused-space",
    severity: "notice",
    title: `A defragmentation would give back ${sizeText(unusedOf(worst.vitals))} on ${worst.name}`,
    meaning: `Its store has ${sizeText(worst.vitals.size)}, and uses ${sizeText(worst.vitals.sizeInUse)} of them.`,
    ifIgnored: "The unused space takes room on the disk and in backups. New writes use it again.",
    nextStep: "Defragment when there is little load. A member of etcd serves no requests meanwhile:",
    command: defrag(evidence, members),
    manual: QUOTA,
    members: namesOf(members),
  };
}

/** These are stages of one shortage, so only the worst one is reported. */
export const space: Rule = (evidence) => {
  const problem =
    noSpace(evidence) ??
    nearlyFull(evidence) ??
    memoryNearlyFull(evidence) ??
    neverCompacted(evidence) ??
    fragmented(evidence);
  if (problem === undefined) return [];
  if (raisedBy(evidence, "CORRUPT") === undefined) return problem;
  // `alarm disarm` would also clear CORRUPT, and a compaction would drop history that only one member may have.
  return withAdvice(problem, { nextStep: "Resolve the alarm CORRUPT first, and then run the doctor again." });
};

export const corrupt: Rule = (evidence) => {
  const members = raisedBy(evidence, "CORRUPT");
  if (members === undefined) return [];
  const names = listed(members);
  const isMinority = members.length > 0 && evidence.voters.length - members.length >= evidence.majority;
  // The leader of etcd names a member that differs from itself, also if its own data is the wrong one.
  const isDecided = isMinority && evidence.answering.every(({ vitals }) => vitals.measured?.quorate !== undefined);
  return {
    kind: "alarm-corrupt",
    severity: "critical",
    title: `The cluster refuses writes: the alarm CORRUPT is active${names === "" ? "" : ` for ${names}`}`,
    meaning: isDecided
      ? `The data of ${names} differs from that of the majority.`
      : "The data of the members differs, and the alarm does not prove which one is right.",
    ifIgnored: "All writes fail. If the alarm is only cleared, clients get different answers from different members.",
    ...(isDecided
      ? corruptionAdvice(
          evidence.members.filter(({ name }) => members.includes(name)),
          members,
        )
      : { nextStep: "Do not delete or replace a member yet. Back up each one, and compare the backups." }),
    manual: isDecided ? "repair.md#alarm-corrupt" : "repair.md#choose-between-stores-that-differ",
    members,
  };
};

export const fewFiles: Rule = (evidence) =>
  above(evidence, fileShareOf, NEARLY_FULL).map(({ name, vitals: { measured } }) => ({
    kind: "few-open-files",
    severity: "warning",
    title: `${name} has ${measured?.openFiles} of at most ${measured?.maxOpenFiles} files open`,
    meaning: "Each connection of a client needs one.",
    ifIgnored: "The member refuses new connections.",
    nextStep: "Raise the limit with `ulimit -n` or LimitNOFILE=, or find the client that opens so many connections.",
    manual: "capacity.md#connections",
    members: [name],
  }));
