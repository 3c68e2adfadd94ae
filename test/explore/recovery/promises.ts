/** What must hold in every state and after every step of the search. */
import { type Move, verdictAt } from "./members.ts";
import {
  all,
  answerOf,
  bit,
  count,
  idOf,
  inMask,
  isBorn,
  type Mask,
  machineAt,
  runningIn,
  serving,
  type Timeline,
  timelineAt,
  urlOf,
  type World,
  where,
} from "./world.ts";

export interface State {
  readonly world: World;
  readonly commands: number;
  readonly faults: number;
  /** The operator has given a word, has used one of etcd's procedures, or has brought the disk of another cluster. */
  readonly isTold: boolean;
  /** The timeline that has served alone when all was at rest, unless a command, a fault or a bootstrap has followed. */
  readonly settled: number | undefined;
  /** All machines have restored data without a word, and no command or fault has followed. */
  readonly isAllRestored: boolean;
}

export interface OwnStep extends Move {
  readonly by: number;
  readonly heard: Mask;
}

const rankOf = ({ birth }: Timeline): number => birth?.revision ?? 0;

/** From the model's own records, so that a mistake in the product's `hasWord` shows. */
function hasWord(one: Timeline, other: Timeline): boolean {
  if (one.supersedes?.some((id) => id === idOf(other.number) || other.supersedes?.includes(id)))
    return rankOf(one) > rankOf(other);
  const waiting = inMask(other.voters & ~(one.voters | one.learners | one.removed)).map(urlOf);
  return (
    rankOf(one) > rankOf(other) &&
    !!one.birth?.replaces.some(({ urls, isLost }) => isLost && waiting.includes(String(urls)))
  );
}

export function faultOfState({ world, isTold, settled, isAllRestored }: State, isAtRest: boolean): string | undefined {
  const served = serving(world);
  if (served.length > 1 && !isTold) return "two timelines take writes without a word";
  if (settled !== undefined && served.some(({ number }) => number !== settled))
    return "restarts and partitions alone bring another timeline back";
  const stops = (own: Timeline, other: Timeline): boolean =>
    inMask(runningIn(world, own.number)).some(
      (i) => verdictAt(world, i, runningIn(world, other.number)).kind !== "run",
    );
  if (served.some((a) => served.some((b) => a !== b && stops(a, b) && stops(b, a))))
    return "a meeting stops both sides";
  if (!isAtRest) return undefined;
  // Two clusters with several voters each are left to the operator, and so are two that were bootstrapped alone.
  const isDecided = (a: Timeline, b: Timeline): boolean =>
    hasWord(a, b) || (count(b.voters) === 1 && (count(a.voters) > 1 || rankOf(a) > rankOf(b)));
  if (served.some((a) => served.some((b) => a !== b && isDecided(a, b))))
    return "two timelines hear each other, and both serve on";
  const isWhole = served.some(({ number, voters }) => (runningIn(world, number) & voters) === all(world));
  return isAllRestored && !isWhole ? "the same restore on every machine does not give one cluster of all" : undefined;
}

export function faultOfStep(world: World, { by, heard, what, world: next }: OwnStep): string | undefined {
  const [before, after] = [serving(world), serving(next)];
  const actor = machineAt(world, by);
  const own = world.timelines[actor.timeline];
  const now = next.timelines[machineAt(next, by).timeline];
  if (what === "yields" && own && count(own.voters) > 1 && isBorn(own)) {
    const isLedElsewhere = before.some(({ number }) => number === own.number && runningIn(world, number) & heard);
    const rivals = before.filter(({ number }) => number !== own.number && runningIn(world, number) & heard);
    if ((actor.mode === "running" || isLedElsewhere) && !rivals.some((rival) => hasWord(rival, own)))
      return "several voters stop without a word";
    if (rivals.every((rival) => count(rival.voters) === 1 && rival.birth === undefined))
      return "a member that was tried alone keeps several voters from starting";
  }
  const isListed = ({ number, replicas, supersedes }: Timeline) =>
    supersedes && replicas & bit(by) && runningIn(world, number) & heard;
  const hasOneRival = before.filter(({ number }) => number !== own?.number).length === 1;
  if (
    what === "yields" &&
    own &&
    own.replicas & bit(by) &&
    hasOneRival &&
    before.some((each) => each.number !== own.number && isListed(each))
  )
    return "a replica does not follow the failover that lists it";
  const [heardOf] = before.filter(({ number }) => runningIn(world, number) & heard);
  if (
    now &&
    heardOf &&
    heard === (all(world) & ~bit(by)) &&
    before.length === 1 &&
    after.length > 1 &&
    what !== "votes"
  ) {
    const isEarlierLone = count(heardOf.voters) === 1 && rankOf(heardOf) <= rankOf(now);
    const mayPrevail = count(now.voters) > 1 || now.supersedes !== undefined;
    if (what === "bootstraps" || !mayPrevail || !(hasWord(now, heardOf) || isEarlierLone))
      return "a member begins to serve beside a cluster that it hears";
  }
  if (what === "begins" && now && !now.birth?.isAlone) {
    const original = timelineAt(world, 0);
    const answering =
      heard & original.voters & where(world, ({ timeline, mode }) => timeline === 0 && mode !== "healing");
    if (2 * count(answering) > count(original.voters) && count(original.voters) === world.machines.length)
      return "a timeline begins beside a majority that answers with its data";
  }
  if (what !== "joins" || now === undefined || own?.birth === undefined || isBorn(own) || !isBorn(now))
    return undefined;
  const former = timelineAt(world, now.number);
  const hasBeenMember = (former.voters | former.learners | former.removed) & bit(by);
  const isOwnBackup = answerOf(world, by).birth?.source === idOf(now.number);
  return hasBeenMember || isOwnBackup ? "a later restore turns into a member of the running cluster" : undefined;
}
