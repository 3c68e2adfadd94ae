/** Plans in which entries are applied in tiny slices, and the check that no reader sees a part of an entry. */
import type { StateMachine } from "../../src/server/state/machine.ts";
import type { Life } from "./member-life.ts";
import { Random } from "./random.ts";
import type { Plan } from "./swarm.ts";

/** What can happen to a member between two slices. Each run counts them. */
export const INTERRUPTIONS = [
  "crashes",
  "stops",
  "flushes",
  "compactions",
  "snapshots of the store",
  "snapshots sent",
  "snapshots received",
  "leaderships won",
  "leaderships lost",
] as const;
export type Interruption = (typeof INTERRUPTIONS)[number];
export const countOf = (interruption: Interruption): string => `slices: ${interruption} within an entry`;

/** One plan in this many has tiny slices. */
const ONE_IN = 4;

export function sometimesSliced(plan: Plan): Plan {
  return new Random(plan.seed).split("has slices").chance(1 / ONE_IN) ? sliced(plan) : plan;
}

/** A slice visits one key, changes two, or reads two values. With longer turns, members could not keep up with the clients. */
export function sliced(plan: Plan): Plan {
  const sliceWork = new Random(plan.seed).split("slices").pick([1, 1, 60, 200]);
  return { ...plan, sliceWork, turnMs: Math.min(plan.turnMs, 0.5) };
}

/** Everything that a reader can learn about keys and leases, without the values. */
function viewOf({ mvcc, leases, appliedIndex }: StateMachine): string {
  let view = `entry ${appliedIndex}, revision ${mvcc.currentRevision}, ${mvcc.keyCount} keys:`;
  mvcc.visit("\0", "\0", mvcc.currentRevision, ({ key, mod }) => {
    view += ` ${key}@${mod.main}.${mod.sub}`;
    return true;
  });
  for (const id of leases.ids()) view += `, lease ${id}: ${[...(leases.get(id)?.keys ?? [])]}`;
  return view;
}

/** Calls `onSlice` after each slice that does not finish its entry. The slices of a long entry make no progress. */
export function observeSlices(machine: StateMachine, life: Life, onSlice: () => void): void {
  const apply = machine.apply.bind(machine) as (...words: unknown[]) => object;
  let before = "";
  let applied = {};
  machine.apply = ((...words: unknown[]) => {
    if (!machine.isInEntry) before = viewOf(machine);
    else if (life.machine.clock.isInLongEntry) return { ...applied, events: [] };
    applied = apply(...words);
    if (!machine.isInEntry) return applied;
    const view = viewOf(machine);
    if (view !== before)
      life.observer.history.report("slices", `${life.name} shows half an entry: ${view}\ninstead of ${before}`);
    onSlice();
    return applied;
  }) as StateMachine["apply"];
}
