/**
 * The machines of the search, and what each of them tells its peers. The answers come from the product's `describeData`. Raft is left
 * out: a timeline has one member list, and has a leader whenever a majority of its voters run.
 */
import type { Config } from "../../../src/server/config/config.ts";
import { type Birth, firstIdAt, missingVoters } from "../../../src/server/datadir/timeline/birth.ts";
import { describeData, describeProcess } from "../../../src/server/recovery/describe.ts";
import type { Source } from "../../../src/server/recovery/source.ts";

/** One bit for each machine. */
export type Mask = number;

export interface Timeline {
  /** Its place in the order of the commands. */
  readonly number: number;
  readonly origin: "founded" | "restored" | "forced";
  readonly voters: Mask;
  readonly learners: Mask;
  readonly replicas: Mask;
  readonly removed: Mask;
  readonly revision: number;
  readonly birth?: Birth | undefined;
  readonly supersedes?: readonly string[] | undefined;
}

export interface Machine {
  /** The number of the timeline on its disk, or EMPTY. */
  readonly timeline: number;
  readonly mode: "starting" | "running" | "healing" | "off";
  readonly hasYielded: boolean;
}

export interface Site {
  /** For each machine, the voters in its settings. */
  readonly settings: readonly Mask[];
  readonly standby: Mask;
}

export interface World {
  readonly site: Site;
  readonly machines: readonly Machine[];
  readonly timelines: readonly Timeline[];
}

export const EMPTY = -1;
export const bit = (i: number): Mask => 1 << i;
const MACHINES = Array.from({ length: 32 }, (_, mask) => [0, 1, 2, 3, 4].filter((i) => mask & bit(i)));
export const inMask = (mask: Mask): readonly number[] => MACHINES[mask] ?? [];
export const count = (mask: Mask): number => inMask(mask).length;
export const nameOf = (i: number): string => `m${i + 1}`;
export const urlOf = (i: number): string => `http://${nameOf(i)}:2380`;
export const machineNamed = (name: string): number => Number(name.slice(1)) - 1;
export const idOf = (number: number): string => `${number + 1}`.padStart(16, "0");
export const all = ({ machines }: World): Mask => bit(machines.length) - 1;
export const machineAt = ({ machines }: World, i: number): Machine => machines[i] as Machine;
export const timelineAt = ({ timelines }: World, number: number): Timeline => timelines[number] as Timeline;
export const starting = (timeline: number): Machine => ({ timeline, mode: "starting", hasYielded: false });

export function where({ machines }: World, test: (machine: Machine) => boolean): Mask {
  return machines.reduce((mask, machine, i) => (test(machine) ? mask | bit(i) : mask), 0);
}

export function withMachine(world: World, i: number, machine: Machine): World {
  return { ...world, machines: world.machines.with(i, machine) };
}

export function withTimeline(world: World, timeline: Timeline): World {
  const timelines = [...world.timelines];
  timelines[timeline.number] = timeline;
  return { ...world, timelines };
}

export const runningIn = (world: World, number: number): Mask =>
  where(world, ({ timeline, mode, hasYielded }) => timeline === number && mode === "running" && !hasYielded);

export const hasLeader = (world: World, { number, voters }: Timeline): boolean =>
  2 * count(runningIn(world, number) & voters) > count(voters);

function listOf({ number, voters, learners, replicas, removed }: Timeline) {
  const roleOf = (i: number) => (voters & bit(i) ? "voter" : replicas & bit(i) ? "replica" : "learner") as "voter";
  const members = inMask(voters | learners | replicas).map((i) => ({
    ...{ id: BigInt(i + 1), name: nameOf(i), role: roleOf(i) },
    ...{ peerURLs: [urlOf(i)], clientURLs: [urlOf(i)] },
  }));
  const removedIds = inMask(removed).map((i) => firstIdAt(idOf(number), urlOf(i)));
  return { members: () => members, isRemoved: (id: bigint) => removedIds.includes(id) };
}

/** Computes `value` once for each timeline, which never changes. */
function cached<T>(value: (timeline: Timeline) => T): (timeline: Timeline) => T {
  const values = new WeakMap<Timeline, T>();
  return (timeline) => values.get(timeline) ?? (values.set(timeline, value(timeline)).get(timeline) as T);
}

const keys = new Map<string, number>();
export const keyOf = cached((timeline) => {
  const text = JSON.stringify(timeline);
  return keys.get(text) ?? (keys.set(text, keys.size).get(text) as number);
});

const born = new Map<number, boolean>();
/** The gate of the product, behind which a member takes writes. */
export function isBorn(timeline: Timeline): boolean {
  const { birth, number } = timeline;
  if (birth?.needs === undefined) return birth === undefined;
  const key = keyOf(timeline);
  if (!born.has(key)) born.set(key, missingVoters({ id: idOf(number), birth }, listOf(timeline)) === 0);
  return born.get(key) === true;
}

export const serving = (world: World): Timeline[] =>
  world.timelines.filter((timeline) => hasLeader(world, timeline) && isBorn(timeline));

function configOf({ settings, standby }: Site, i: number): Config {
  const founders = inMask(settings[i] ?? 0);
  const peers =
    standby === 0
      ? { initialCluster: founders.map((each) => ({ name: nameOf(each), urls: [urlOf(each)] })) }
      : { join: { founders: founders.map(urlOf), standby: inMask(standby).map(urlOf) } };
  return { name: nameOf(i), advertisePeerUrls: [urlOf(i)], ...peers } as unknown as Config;
}

export type Answer = Source & { readonly key: number };
const answers = new WeakMap<Site, Map<string, Answer>>();

/** Equal answers are one object, and have one `key`. */
export function answerOf(world: World, i: number): Answer {
  const machine = machineAt(world, i);
  const timeline = world.timelines[machine.timeline];
  const isLed =
    timeline !== undefined && machine.mode === "running" && !machine.hasYielded && hasLeader(world, timeline);
  const known = answers.get(world.site) ?? new Map<string, Answer>();
  answers.set(world.site, known);
  const key = `${i} ${machine.mode} ${machine.hasYielded} ${isLed} ${timeline && keyOf(timeline)}`;
  if (!known.has(key)) known.set(key, { ...describe(world, i, timeline), hasLeader: isLed, key: known.size });
  return known.get(key) as Answer;
}

function describe(world: World, i: number, timeline: Timeline | undefined): Source {
  const { mode, hasYielded } = machineAt(world, i);
  const config = configOf(world.site, i);
  const isHealCommand = mode === "healing";
  if (timeline === undefined) return { kind: "empty", ...describeProcess(config), isHealCommand };
  const { number, origin, birth, supersedes, revision } = timeline;
  const record = { id: idOf(number), origin, since: "", birth, supersedes };
  const data = {
    // Restored data has a timeline id only when it has run.
    timeline: origin === "restored" && birth?.needs === undefined ? { candidate: record } : { history: record },
    list: listOf(timeline),
    extent: { revision, index: revision, term: 2, unapplied: 0, lacks: [] },
    clusterId: BigInt(origin === "restored" ? number + 1 : 0),
    memberId: BigInt(i + 1),
  };
  const isWithdrawn = hasYielded && isBorn(timeline) && !isHealCommand;
  const kind = isWithdrawn ? "withdrawn" : mode === "running" ? "running" : "offline";
  return {
    kind,
    ...describeData(config, data, inMask(all(world)).map(urlOf)),
    isSuperseded: hasYielded,
    isHealCommand,
  };
}
