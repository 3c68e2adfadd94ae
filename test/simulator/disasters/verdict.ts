/** What must hold during a recovery, and at its end. */
import { isDeepStrictEqual } from "node:util";
import { LEAST_RAISE } from "../../../src/server/datadir/timeline/raised-revision.ts";
import { type Disaster, isIntact } from "./disaster.ts";
import { ARCHIVE, type Ledger, type Write } from "./ledger.ts";
import { Failure, type Reading } from "./machines.ts";
import type { NamedLoss } from "./shell.ts";

/** Members that can reach each other have this long to notice each other. */
export const NOTICE_MS = 10_000;

/** An acknowledged write at one machine, and the read after it. */
export interface Visit {
  readonly machine: string;
  readonly linkedSince: number | undefined;
  readonly began: number;
  /** What the sources knew that the member could ask, when the write began. */
  readonly known: ReadonlyMap<string, readonly Write[]>;
  readonly write: Write;
  /** The writes of other visits that the member has. Undefined if the read has failed. */
  readonly seen: ReadonlySet<Write> | undefined;
  /** The operator has given a word, or a member has begun alone. Only then may two timelines take writes, until they meet. */
  readonly maySplit?: boolean;
}

export function judgeVisit(visit: Visit, earlier: readonly Visit[]): Pick<Failure, "checker" | "message"> | undefined {
  const { machine, write } = visit;
  const latest = new Map(
    earlier.filter((other) => other.write.at <= visit.began).map((other) => [other.machine, other]),
  );
  const rival = [...latest.values()].find((other) => isOfSecondCluster(other, visit, earlier));
  if (rival !== undefined)
    return {
      checker: "split brain",
      message: `${machine} and ${rival.machine} ${visit.maySplit ? "reach each other, and take" : "take"} writes as two clusters`,
    };
  const [source, higher] = fallOf(visit, earlier) ?? [];
  if (higher === undefined) return undefined;
  return {
    checker: "revisions",
    message: `${machine} has given a write revision ${write.revision}, although ${source} knew ${higher.revision}`,
  };
}

/** The revision falls with the first write of a cluster after a higher one elsewhere. From there on it rises again. */
function fallOf({ known, write, seen, maySplit }: Visit, earlier: readonly Visit[]): [string, Write] | undefined {
  // Without the read, the former writes at the same cluster are unknown.
  const before = earlier.filter((other) => seen?.has(other.write) ?? other.write.revision < write.revision);
  // Of two timelines, the one with the lower revision may stay. Only a new one must begin above the other.
  if (maySplit && (before.length > 0 || write.revision < LEAST_RAISE)) return undefined;
  const lastAt = Math.max(-Infinity, ...before.map((other) => other.write.at));
  for (const [source, writes] of known) {
    const higher = writes.findLast(({ revision, at }) => revision >= write.revision && at > lastAt);
    if (higher !== undefined) return [source, higher];
  }
  return undefined;
}

/** A recovery changes the cluster that serves. Only three writes in turn show that two clusters serve at the same time. */
function isOfSecondCluster(between: Visit, last: Visit, earlier: readonly Visit[]): boolean {
  const misses = ({ seen, began }: Visit, { write }: Visit): boolean => seen?.has(write) === false && write.at <= began;
  if (!misses(last, between)) return false;
  const hasNoticed = (first: Visit): boolean =>
    last.maySplit === false ||
    [first, between, last].every(({ linkedSince = Infinity }) => linkedSince + NOTICE_MS <= first.began);
  return earlier.some((first) => hasNoticed(first) && last.seen?.has(first.write) && misses(between, first));
}

/** Whether all machines serve in one cluster. The voters must be voters again, unless a replica has taken their place. */
export function isWhole({ members }: Disaster, readings: readonly (Reading | undefined)[]): readings is Reading[] {
  const listed = readings[0]?.members ?? [];
  const isFailover = members.some(({ name, isReplica }) => isReplica && listed.includes(name));
  const wanted = members
    .map(({ name, isReplica }) => ((isFailover ? !listed.includes(name) : isReplica) ? `${name} (learner)` : name))
    .sort();
  return readings.every(
    (reading) =>
      reading !== undefined &&
      reading.clusterId === readings[0]?.clusterId &&
      isDeepStrictEqual([...reading.members].sort(), wanted),
  );
}

export function lacks({ values }: Reading, { key, number }: Write): boolean {
  return !(Number.parseInt(values.get(key) ?? "", 10) >= number);
}

export interface Story {
  readonly ledger: Ledger;
  readonly losses: readonly NamedLoss[];
  /** Whether the operator has chosen data without the doctor, by a command or by --force-new-cluster. */
  readonly hasChosen: boolean;
}

/** Judges the readings of a whole cluster. Returns the number of the writes before the disaster that it lacks. Throws Failure. */
export function judgeState(disaster: Disaster, story: Story, [reading, ...others]: readonly Reading[]): number {
  if (reading === undefined) throw new Error("a cluster without members");
  const { revision, values } = reading;
  if (others.some((other) => other.revision !== revision || !isDeepStrictEqual(other.values, values)))
    throw new Failure("split brain", "the members have different keys or revisions");
  const { ledger, hasChosen } = story;
  const lost = ledger.original.filter((write) => lacks(reading, write));
  // Of two bootstrapped clusters, the doctor keeps the one with the higher revision. The question of `heal` names the other.
  const highestOriginal = Math.max(...ledger.original.map((write) => write.revision));
  const isOvertaken = [...ledger.unrelated].some(
    (write) => write.revision >= highestOriginal && !lacks(reading, write),
  );
  // The operator may have chosen the data of a foreign cluster.
  const isForeign = (hasChosen || isOvertaken) && lost.length === ledger.original.length;
  if (disaster.protection !== "none" && !isForeign && [reading, ...others].some(({ isProtected }) => !isProtected))
    throw new Failure("protection", "the cluster had authentication, and now serves clients without a login");

  for (const write of new Set([...ledger.sources.values()].flatMap((writes) => [...writes])))
    if (lacks(reading, write)) judgeLoss(disaster, { ...story, hasChosen: hasChosen || isOvertaken }, write);

  const known = [...ledger.known.values()].flat();
  const highest = Math.max(0, ...known.map((write) => write.revision));
  const isRaiseDue = !isOvertaken && lost.some((write) => known.includes(write));
  const isFallNamed = ledger.maySplit && story.losses.some(({ text }) => text.includes("the revision falls"));
  if ((revision < highest && !isFallNamed) || (isRaiseDue && revision < LEAST_RAISE)) {
    const message = `the cluster has revision ${revision} and lacks ${lost.length} writes, although a source knew ${highest}`;
    throw new Failure("revisions", message);
  }
  return lost.length;
}

function judgeLoss({ members }: Disaster, { ledger, losses, hasChosen }: Story, write: Write): void {
  const holders = [...ledger.sources].flatMap(([name, writes]) => (writes.has(write) ? name : []));
  const lost = `write ${write.number} to ${write.key} is lost. ${holders.join(", ")} had it`;
  const isOwed = ledger.original.includes(write) && !hasChosen;
  // When `heal` asks, the cluster has already continued without the write. That is too late if the doctor has led there.
  const inTime = losses.filter(({ command, at }) => at >= write.at && !(isOwed && command === "heal"));
  // The voters of a replica have its write too, even if no client has read it there before they stopped.
  const replicas = members.filter(({ name, isReplica }) => isReplica && holders.includes(name));
  const mates = replicas.flatMap(({ name }) => matesOf(name, write, { ledger, losses }));
  if (![...holders, ...mates].some((holder) => inTime.some((loss) => isAbout(loss, holder))))
    throw new Failure("durability", `${lost}, and no plan has named that`);
  const intact = [ARCHIVE, ...members.filter(isIntact).map(({ name }) => name)];
  if (isOwed && holders.some((holder) => intact.includes(holder)))
    throw new Failure("advice", `${lost}, and the first command that was printed did not keep it`);
}

/** The machines that were in the cluster of this one at the time of `write`. A command that has asked a question there has taken it out. */
function matesOf(name: string, write: Write, { ledger, losses }: Omit<Story, "hasChosen">): string[] {
  return [...ledger.sources.keys()].filter((other) => {
    const sharedAt = ledger.lastSharedAt(name, other, write);
    const hasLeft = ({ machine, at }: NamedLoss, since: number) =>
      [name, other].includes(machine) && since < at && at < write.at;
    return sharedAt !== undefined && !losses.some((loss) => hasLeft(loss, sharedAt));
  });
}

/** A loss covers a source if it names that source. A command may also name the data directory of its own machine. */
function isAbout({ machine, text }: NamedLoss, source: string): boolean {
  return new RegExp(`\\b${source}\\b`).test(text) || (machine === source && text.startsWith("the data in "));
}
