/** Draws a cluster and what breaks it. The same seed means the same disaster for the simulator and for real processes. */
import { majority } from "../../../raft/quorum.ts";
import { Random } from "../random.ts";
import { drawMistakes, type Mistake } from "./mistakes.ts";

const WEIGHTS = {
  sound: 3,
  /** Its data is intact, and its process is not started. */
  stopped: 2,
  /** The machine never returns. */
  lost: 1,
  /** It was down during the later writes. */
  stale: 3,
  empty: 3,
  "damaged log": 3,
  "damaged store": 2,
  /** Its files were copied one after the other while it ran, and the copy has replaced them. */
  copied: 2,
  /** It was down during the later writes, and has run alone with --force-new-cluster. */
  forced: 1,
  /** Its data is that of a new cluster of one. */
  foreign: 1,
  /** It does not trust its peers, and they do not trust it. */
  "wrong CA": 1,
  /** Its peer certificate has expired. */
  expired: 1,
  /** It has its data and a new peer URL. The settings of all members have that URL from their next start on. */
  moved: 1,
};
export type Condition = keyof typeof WEIGHTS;
export const CONDITIONS = Object.keys(WEIGHTS) as readonly Condition[];

/**
 * The order in which a copy reads the files. The log or the table comes last. Otherwise the copy would be a consistent older
 * state, and no member could know that a majority of such copies has lost writes.
 */
const COPY_ORDERS = [
  ["segments", "table", "log"],
  ["table", "segments", "log"],
  ["log", "segments", "table"],
  ["segments", "log", "table"],
  ["log", "store"],
] as const;

export type Victim = ReturnType<typeof drawVictim>;
type Faults = ReturnType<typeof drawAny>;
export type Disaster = Faults & {
  readonly mistakes: readonly Mistake[];
  /** These machines reach only each other while the operator makes the mistakes. */
  readonly partitioned: readonly string[];
};

export const missesWrites = ({ condition }: Victim): boolean => condition === "stale" || condition === "forced";
export const hasOtherTimeline = ({ condition }: Victim): boolean => condition === "forced" || condition === "foreign";
export const hasBadCertificate = ({ condition }: Victim): boolean =>
  condition === "wrong CA" || condition === "expired";
/** Its files are as its member has left them. */
export const isIntact = (victim: Victim): boolean =>
  hasBadCertificate(victim) || ["sound", "stopped", "stale", "moved"].includes(victim.condition);
export const votersOf = ({ members }: Faults): Victim[] => members.filter(({ isReplica }) => !isReplica);

export function drawDisaster(seed: string): Disaster {
  const random = new Random(seed).split("disaster");
  // The size is drawn once, because most small clusters are drawn again.
  const voters = random.pick([1, 3, 3, 3, 3, 5]);
  for (;;) {
    const faults = drawAny(random, voters);
    if (!canBeJudged(faults)) continue;
    const left = faults.members.flatMap(({ name, condition }) => (condition === "lost" ? [] : name));
    const mistakes = drawMistakes(random, left, faults.archives);
    // The operator can choose a state from before the stale members stopped.
    const chooses = mistakes.length > 0 || faults.members.some(({ condition }) => condition === "forced");
    const isTooLate = faults.protection === "late" && chooses;
    const isPartitioned = mistakes.length > 0 && left.length > 1 && random.chance(0.4);
    const partitioned = isPartitioned ? random.shuffled(left).slice(0, random.between(1, left.length >> 1)) : [];
    return { ...faults, mistakes, partitioned, protection: isTooLate ? "early" : faults.protection };
  }
}

function drawAny(random: Random, voters: number) {
  const joins = random.chance(0.6);
  const replicas = joins ? random.pick([0, 0, 0, 1, 2]) : 0;
  // Members that share a rack often share their fate.
  const conditions = random.chance(0.5) ? CONDITIONS : random.shuffled(CONDITIONS).slice(0, random.between(1, 3));
  const members = [
    ...Array.from({ length: voters }, (_, i) => drawVictim(random, `m${i + 1}`, false, conditions)),
    ...Array.from({ length: replicas }, (_, i) => drawVictim(random, `r${i + 1}`, true, conditions)),
  ];
  const archives = random.chance(0.4);
  return {
    members,
    /** The members have --join. Otherwise they have etcd's flags. */
    joins,
    archives,
    /** The members have --archive-restore. */
    restoresArchive: archives && joins && random.chance(0.5),
    /** Authentication is enabled before the first writes, or after the stale members have stopped. */
    protection: random.pick(["none", "none", "early", "late"] as const),
    /** The members keep so little of the log that it no longer begins with the first entry. */
    cutsLog: random.chance(0.3),
    /** All members go down at once. Otherwise the sound ones keep running. */
    isPowerCut: members.some(hasOtherTimeline) || random.chance(0.5),
    /** The time that the operator takes before each call of the doctor. */
    thinkMs: Math.round(random.logReal(500, 8_000)),
    /** The time between two writes of the client at each machine. */
    clientPauseMs: Math.round(random.logReal(500, 8_000)),
  };
}

function drawVictim(random: Random, name: string, isReplica: boolean, conditions: readonly Condition[]) {
  return {
    name,
    isReplica,
    condition: random.weighted(conditions.map((condition) => [WEIGHTS[condition], condition] as const)),
    /** Each of the following matters for one condition. */
    logDamage: random.pick(["emptied", "flipped"] as const),
    storeDamage: random.pick(["flipped", "without table", "removed"] as const),
    copyOrder: random.pick(COPY_ORDERS),
  };
}

function canBeJudged(disaster: Faults): boolean {
  const { members, archives, protection } = disaster;
  const voters = votersOf(disaster);
  const hasQuorum = voters.filter((voter) => !missesWrites(voter)).length >= majority(voters.length);
  // A stale member cannot know that authentication was enabled after it had stopped.
  const isSource = (member: Victim): boolean =>
    hasLaterWrites(member, disaster) || (member.condition === "stale" && protection !== "late");
  return (
    hasQuorum &&
    // Without --join, the member list changes only with a quorum, and the doctor has no step for programs until then.
    (disaster.joins || members.every(({ condition }) => condition !== "moved")) &&
    (archives || members.some(isSource)) &&
    // The flag --force-new-cluster gives up the later writes, unless a member returns with them.
    (members.every(({ condition }) => condition !== "forced") ||
      members.some((each) => hasLaterWrites(each, disaster))) &&
    members.some(({ condition }) => condition !== "sound") &&
    members.every(({ condition, isReplica }) => condition !== "forced" || !isReplica) &&
    (members.length > 1 || !members.some(hasBadCertificate))
  );
}

/** Whether its disk will certainly have writes that the stale members lack. A replica's log begins after a transfer. */
function hasLaterWrites(victim: Victim, { cutsLog }: Faults): boolean {
  const { condition, isReplica, copyOrder } = victim;
  if (condition === "copied" && copyOrder.at(-1) === "store") return true;
  if (condition === "copied" || condition === "damaged store") return !cutsLog && !isReplica;
  return condition === "damaged log" || (isIntact(victim) && !missesWrites(victim));
}

export function describeDisaster({ members, mistakes, ...settings }: Disaster): string {
  const lines = members.map(({ name, condition, logDamage, storeDamage, copyOrder }) => {
    const details: Partial<Record<Condition, string>> = {
      "damaged log": logDamage,
      "damaged store": storeDamage,
      copied: copyOrder.join(", then "),
    };
    return `${name}: ${condition}${condition in details ? ` (${details[condition]})` : ""}`;
  });
  return [JSON.stringify(settings), ...lines, ...mistakes.map((mistake) => JSON.stringify(mistake))].join("\n");
}
