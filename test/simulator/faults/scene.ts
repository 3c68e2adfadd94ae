import type { Machine } from "../machine.ts";
import type { Simulation } from "../simulation.ts";
import type { FaultClass } from "../swarm.ts";

/** Every plan with tiny slices has long entries. */
export type FaultKind = FaultClass | "longEntry";

export interface FaultDeps extends Simulation {
  readonly isOver: () => boolean;
  /** Counts a fault that had an effect, and writes it to the trace. */
  readonly noteFault: (kind: FaultKind, detail: string) => void;
  /** Calls `undo` after this time, or when all faults end. */
  readonly lasts: (undo: () => void, milliseconds: number) => void;
}

/** What the faults of one class work with. */
export interface Scene extends FaultDeps {
  /** `noteFault` for this class. */
  readonly note: (detail: string) => void;
}

/** Ends a fault, when its time is over or when all faults end. */
export type Undo = (() => void) | undefined;

export type Fault = (scene: Scene) => Undo;

/** Chooses the leader often. */
export function pickRunning({ cluster, random }: Scene): Machine | undefined {
  const leader = cluster.leader();
  if (leader?.life !== undefined && random.chance(0.4)) return leader;
  const running = cluster.machines.filter(({ life }) => life !== undefined);
  return running.length === 0 ? undefined : random.pick(running);
}
