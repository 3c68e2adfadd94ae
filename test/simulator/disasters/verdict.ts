/** What must hold at the end of a recovery. */
import { isDeepStrictEqual } from "node:util";
import type { Disaster } from "./disaster.ts";
import { Failure, type Reading } from "./machines.ts";
import type { NamedLoss } from "./operator.ts";
import type { Facts, Write } from "./strike.ts";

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

/** Judges the readings of a whole cluster. Returns the number of the clients' writes that it lacks. Throws Failure. */
export function judgeState(
  { protection }: Disaster,
  facts: Facts,
  losses: readonly NamedLoss[],
  [reading, ...others]: readonly Reading[],
): number {
  if (reading === undefined) throw new Error("a cluster without members");
  const { revision, values } = reading;
  if (others.some((other) => other.revision !== revision || !isDeepStrictEqual(other.values, values)))
    throw new Failure("split brain", "the members have different keys or revisions");
  if (protection !== "none" && [reading, ...others].some(({ isProtected }) => !isProtected))
    throw new Failure("protection", "the cluster had authentication, and now serves clients without a login");

  const isMissing = (write: Write): boolean => lacks(reading, write);
  for (const write of new Set([...facts.sources.values()].flat().filter(isMissing))) {
    const holders = [...facts.sources].flatMap(([name, writes]) => (writes.includes(write) ? name : []));
    // When `heal` asks, the cluster has already continued without the write. That is in time only for a write of another timeline.
    const inTime = losses.filter(({ command }) => command !== "heal" || !facts.writes.includes(write));
    if (holders.some((holder) => inTime.some((loss) => isAbout(loss, holder)))) continue;
    const message = `write ${write.number} to ${write.key} is lost. ${holders.join(", ")} had it, and no plan has named that`;
    throw new Failure("durability", message);
  }

  const lost = facts.writes.filter(isMissing).length;
  if (revision < facts.revision || (lost > 0 && revision === facts.revision)) {
    const message = `the cluster has revision ${revision} and lacks ${lost} writes, after clients have seen ${facts.revision}`;
    throw new Failure("revisions", message);
  }
  return lost;
}

/** A loss covers a source if it names that source. A command may also name the data directory of its own machine. */
function isAbout({ machine, text }: NamedLoss, source: string): boolean {
  return new RegExp(`\\b${source}\\b`).test(text) || (machine === source && text.startsWith("the data in "));
}
