/**
 * Searches the rules of a recovery (src/server/recovery/rules.ts) in every order of steps. Each step of a machine hears any subset of
 * its peers, which covers partitions and stopped members. A member can restart after each step, also in the middle of a birth.
 */
import { failOver, forceByFlag, heal, ownData, remove, restore, useTrialDisk } from "./commands.ts";
import { BACKUP_REVISION, type Configuration } from "./configurations.ts";
import { faultOfDoctor } from "./doctor.ts";
import { moveOf, nextMove } from "./members.ts";
import { faultOfState, faultOfStep, type OwnStep, type State } from "./promises.ts";
import {
  all,
  bit,
  count,
  EMPTY,
  inMask,
  keyOf,
  type Mask,
  machineAt,
  nameOf,
  serving,
  starting,
  timelineAt,
  type World,
  withMachine,
} from "./world.ts";

export { configurations } from "./configurations.ts";

export interface Outcome {
  readonly states: number;
  /** The broken promise, and the shortest way there. */
  readonly fault?: string;
  readonly trace?: readonly string[];
}

interface Step {
  readonly label: string;
  readonly state: State;
  readonly own?: OwnStep;
}

const names = (mask: Mask): string => inMask(mask).map(nameOf).join("+") || "nobody";

function* subsetsOf(mask: Mask): Generator<Mask> {
  for (let subset = 0; subset <= mask; subset++) if ((subset & mask) === subset) yield subset;
}

/** Yields the label, the result, and whether the promise of a single timeline ends. */
function* commandsAt(world: World, i: number): Generator<[string, World, boolean]> {
  const original = timelineAt(world, 0);
  const own = world.timelines[machineAt(world, i).timeline];
  const data = ownData(world, i);
  yield ["heal", heal(world, i), false];
  if (own !== undefined && own.replicas & bit(i)) yield ["fail over to", failOver(world, i, own), true];
  if (data !== undefined) yield ["force by etcd's flag", forceByFlag(world, i, data), true];
  const backup = { number: 0, revision: BACKUP_REVISION, voters: original.voters };
  for (const lost of subsetsOf(original.voters & ~bit(i)))
    yield [`restore, with ${names(lost)} declared lost,`, restore(world, i, backup, lost), lost > 0];
  for (const timeline of serving(world)) {
    const later = { ...timeline, revision: timeline.revision + 1 };
    if (timeline.number > 0) yield ["restore a backup of the recovered cluster on", restore(world, i, later), false];
    if (timeline.voters & bit(i) && count(timeline.voters) > 2) yield ["remove", remove(world, i, timeline), false];
  }
}

function* faultsAt(world: World, i: number): Generator<[string, World, boolean]> {
  yield ["empty the disk of", withMachine(world, i, starting(EMPTY)), false];
  if (timelineAt(world, 0).voters & bit(i)) yield ["roll back", withMachine(world, i, starting(0)), false];
  yield ["give the disk of a trial to", useTrialDisk(world, i), true];
}

const isSeed = ({ timelines }: World, number: number): boolean => {
  const { birth } = timelines[number] ?? {};
  return (
    birth !== undefined && birth.needs === undefined && !birth.isAlone && !birth.replaces.some(({ isLost }) => isLost)
  );
};

/** Data that has yielded no longer begins, so one machine must have other data. */
const isAllRestored = (world: World): boolean =>
  world.machines.every(({ timeline, mode }) => isSeed(world, timeline) && mode === "starting") &&
  world.machines.some(({ hasYielded }) => !hasYielded);

function* stepsFrom(state: State, limits: Configuration): Generator<Step> {
  const { world } = state;
  for (const i of inMask(all(world))) {
    const machine = machineAt(world, i);
    for (const heard of subsetsOf(all(world) & ~bit(i))) {
      const move = moveOf(world, i, heard);
      if (move === undefined) continue;
      const label = `${nameOf(i)} hears ${names(heard)} and ${move.what}`;
      const settled = move.what === "bootstraps" ? undefined : state.settled;
      yield { label, state: { ...state, world: move.world, settled }, own: { ...move, by: i, heard } };
    }
    if (machine.mode === "running" && !limits.isSteady)
      yield {
        label: `${nameOf(i)} restarts`,
        state: { ...state, world: withMachine(world, i, { ...machine, mode: "starting" }) },
      };
    for (const [kind, changes] of [
      ["commands", commandsAt],
      ["faults", faultsAt],
    ] as const) {
      for (const [label, next, tells] of state[kind] < limits[kind] ? changes(world, i) : []) {
        const fresh = {
          world: next,
          settled: undefined,
          isAllRestored: isAllRestored(next),
          isTold: state.isTold || tells,
        };
        yield { label: `${label} ${nameOf(i)}`, state: { ...state, ...fresh, [kind]: state[kind] + 1 } };
      }
    }
  }
}

/** A timeline that no disk has counts only by its number. The original one can return with a disk that is rolled back. */
function keyOfWorld({ machines, timelines }: World): string {
  const disks = machines.map(({ timeline, mode, hasYielded }) => {
    const data = timelines[timeline];
    return `${data ? keyOf(data) : ""}${mode[0]}${Number(hasYielded)}`;
  });
  return `${disks.join()} ${timelines.length} ${timelines.slice(0, 1).map(keyOf)}`;
}

const keyOfState = ({ world, commands, faults, isTold, settled, isAllRestored }: State): string =>
  `${keyOfWorld(world)} ${commands} ${faults} ${Number(isTold)} ${settled} ${Number(isAllRestored)}`;

interface Node {
  readonly state: State;
  readonly label?: string;
  readonly parent?: Node;
}

const traceOf = ({ parent, label = "" }: Node): string[] => (parent ? [...traceOf(parent), label] : []);

export function search(configuration: Configuration): Outcome {
  const { world } = configuration;
  const first = {
    world,
    commands: 0,
    faults: 0,
    isTold: world.timelines.some(({ birth }) => birth?.isAlone || birth?.replaces.some(({ isLost }) => isLost)),
    settled: undefined,
    isAllRestored: isAllRestored(world),
  };
  const seen = new Set([keyOfState(first)]);
  const examined = new Set<string>();
  const faultAtRest = (rest: World): string | undefined =>
    examined.size < examined.add(keyOfWorld(rest)).size ? faultOfDoctor(rest) : undefined;
  const queue: Node[] = [{ state: first }];
  for (const node of queue) {
    for (const step of stepsFrom(node.state, configuration)) {
      let { state } = step;
      let fault = step.own && faultOfStep(node.state.world, step.own);
      if (fault === undefined && seen.size === seen.add(keyOfState(state)).size) continue;
      const isAtRest = nextMove(state.world) === undefined;
      const [only, other] = serving(state.world);
      if (isAtRest && other === undefined) state = { ...state, settled: state.settled ?? only?.number };
      fault ??= faultOfState(state, isAtRest) ?? (isAtRest ? faultAtRest(state.world) : undefined);
      const child = { state, label: step.label, parent: node };
      if (fault !== undefined) return { states: seen.size, fault, trace: traceOf(child) };
      queue.push(child);
    }
  }
  return { states: seen.size };
}
