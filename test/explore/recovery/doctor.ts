/** An operator who follows the first step of the product's doctor, while all machines hear each other. */
import { type NextStep, nextStep } from "../../../src/server/recovery/next-step.ts";
import { withoutUrls } from "../../../src/server/recovery/source.ts";
import { heal, ownData, restore } from "./commands.ts";
import { nextMove, verdictAt } from "./members.ts";
import {
  all,
  answerOf,
  bit,
  EMPTY,
  inMask,
  machineAt,
  machineNamed,
  nameOf,
  runningIn,
  serving,
  type Timeline,
  type World,
  where,
  withMachine,
} from "./world.ts";

const MOST_MOVES = 100;
const STEPS_FOR_A_MACHINE = 3;

/** Returns what is wrong with the doctor's steps from this state on. */
export function faultOfDoctor(start: World): string | undefined {
  const texts: string[] = [];
  const fault = (what: string): string => [what, ...texts].join("\n  step: ");
  for (let world = start; texts.length <= STEPS_FOR_A_MACHINE * start.machines.length; ) {
    for (let moves = 0, move = nextMove(world); move !== undefined; move = nextMove(world)) {
      if (++moves > MOST_MOVES) return fault("the members do not come to rest");
      world = move.world;
    }
    const gone = where(world, ({ timeline, mode }) => timeline === EMPTY && mode === "off");
    const isWhole = ({ number, voters }: Timeline) => (runningIn(world, number) | (gone & ~voters)) === all(world);
    if (serving(world).some(isWhole)) return undefined;
    const next = ask(world);
    if (next === undefined) return fault("the doctor has no step");
    texts.push(JSON.stringify(next.step));
    if (!namesLosses(world, next)) return fault("the doctor does not show both ways with their losses");
    world = follow(world, next);
  }
  return fault("the doctor's steps do not end");
}

function ask(world: World): NextStep | undefined {
  const off = where(world, ({ mode }) => mode === "off");
  const sources = inMask(all(world) & ~off).map((i) => {
    const verdict = verdictAt(world, i, all(world) & ~bit(i));
    const lacksMachines = verdict.kind === "wait" || verdict.kind === "run" ? verdict.lacks : undefined;
    return withoutUrls({ ...answerOf(world, i), lacksMachines });
  });
  return nextStep(sources, inMask(off).map(nameOf));
}

function namesLosses(world: World, { step: { run }, text, otherwise }: NextStep): boolean {
  const timelines = world.machines.flatMap(({ timeline, mode }) =>
    timeline === EMPTY || mode === "off" ? [] : timeline,
  );
  if (run === undefined || new Set(timelines).size < 2) return true;
  const { timeline } = machineAt(world, machineNamed(run.machine));
  if (run.command === "heal" && [EMPTY, ...serving(world).map(({ number }) => number)].includes(timeline)) return true;
  return otherwise !== undefined && /gives? up.*gives? up/s.test(`${text} ${otherwise.text}`);
}

function follow(start: World, { step: { stop, run, start: started } }: NextStep): World {
  const switchTo = (mode: "off" | "starting") => (world: World, name: string) => {
    const machine = machineAt(world, machineNamed(name));
    return mode === "off" || machine.mode === "off"
      ? withMachine(world, machineNamed(name), { ...machine, mode })
      : world;
  };
  let world = stop.reduce(switchTo("off"), start);
  if (run !== undefined) {
    const i = machineNamed(run.machine);
    const data = ownData(world, i);
    const lost = run.flags?.includes("--confirm-lost") ? where(world, ({ mode }) => mode === "off") & ~bit(i) : 0;
    if (run.command === "heal") world = heal(world, i);
    else if (data !== undefined) world = restore(world, i, data, lost);
  }
  return started.reduce(switchTo("starting"), world);
}
