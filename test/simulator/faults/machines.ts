/** Faults of the process, the clock and the disk of a running member. */
import type { Life } from "../member-life.ts";
import type { DiskState } from "../sim-disk.ts";
import { crashAt } from "./crashes.ts";
import { type Fault, pickRunning, type Scene, type Undo } from "./scene.ts";

function onRunning(scene: Scene, act: (life: Life) => void): undefined {
  const life = pickRunning(scene)?.life;
  if (life === undefined) return;
  scene.note(`member ${life.machine.number}`);
  act(life);
}

function hold(scene: Scene, milliseconds: number): undefined {
  const { world, onChange } = scene;
  onRunning(scene, (life) => {
    world.note(life.name, "held", `${milliseconds.toFixed()} ms`);
    world.hold(life, milliseconds);
    // The work on the disk pauses too.
    life.diskDelays.add(world.now, milliseconds);
    world.schedule(undefined, milliseconds, "goes on", onChange);
  });
}

function onDisk(scene: Scene, changeOf: (scene: Scene, state: DiskState) => Partial<DiskState>): Undo {
  const machine = pickRunning(scene);
  if (machine === undefined) return undefined;
  const { diskState } = machine;
  const change = changeOf(scene, diskState);
  scene.note(`member ${machine.number} ${JSON.stringify(change)}`);
  Object.assign(diskState, change);
  const calm = { slowFactor: 1, full: false, fullForStore: false, failSync: false, storeDelayMs: 0 };
  return () => Object.assign(diskState, calm);
}

export const machineFaults = {
  // The power fails at once, or during a write, which is then incomplete.
  powerLoss: (scene) =>
    onRunning(scene, (life) => {
      const crash = (): void => life.end({ kind: "powerLoss" });
      if (scene.random.chance(0.5)) crash();
      else life.machine.diskState.crashAt = { kinds: ["sync"], left: 1, crash };
    }),
  kill: (scene) => onRunning(scene, (life) => life.end({ kind: "kill" })),
  stop: (scene) => onRunning(scene, (life) => life.stop()),
  crashAtBoundary: (scene) => onRunning(scene, ({ machine }) => crashAt(machine, scene.random, 20)),
  pause: (scene) => hold(scene, scene.random.logReal(100, 60_000)),
  blockedLoop: (scene) => hold(scene, scene.random.real(50, 900)),
  clockJump: (scene) =>
    onRunning(scene, ({ machine }) => {
      machine.clock.wallOffsetMs += scene.random.pick([-1, 1]) * scene.random.logReal(10, 3_600_000);
    }),
  starved(scene) {
    const machine = pickRunning(scene);
    if (machine === undefined) return undefined;
    const { clock } = machine;
    clock.starvedMs = scene.random.logReal(1, 50);
    scene.note(`member ${machine.number}: ${clock.starvedMs.toFixed(1)} ms a turn`);
    return () => {
      clock.starvedMs = 0;
    };
  },
  slowDisk: (scene) => onDisk(scene, ({ random }) => ({ slowFactor: random.logReal(3, 100) })),
  failingSync: (scene) =>
    onDisk(scene, ({ random }) => ({ [random.chance(0.7) ? "failSync" : "failStoreFlush"]: true })),
  diskFull: (scene) => onDisk(scene, ({ random }) => ({ full: true, fullForStore: random.chance(0.3) })),
  slowStore: (scene) => onDisk(scene, ({ random }) => ({ storeDelayMs: random.logReal(20, 5_000) })),
  stalledDisk(scene) {
    const { world, random, onChange } = scene;
    const milliseconds = random.logReal(100, 10_000);
    world.schedule(undefined, milliseconds, "disk goes on", onChange);
    // An earlier stall may last longer.
    return onDisk(scene, (_, { stalledUntil }) => ({ stalledUntil: Math.max(stalledUntil, world.now + milliseconds) }));
  },
} satisfies Record<string, Fault>;
