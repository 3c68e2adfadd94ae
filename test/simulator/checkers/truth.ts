import { countBefore } from "../collections.ts";
import type { AppliedEntry, Command, History, Stamp } from "../history.ts";
import { type Change, Model, minTtlSeconds, type Result } from "./model.ts";
import type { ModelStore } from "./model-store.ts";

/** One command of the log, and its result in the model. */
export interface Step {
  readonly index: number;
  readonly command: Command;
  readonly result: Result;
  /** The revision after the command. */
  readonly revision: number;
  /** When the command took effect: clients can see it from here on, and not before. */
  readonly applied: Stamp;
}

export interface LeaseLife {
  readonly id: bigint;
  readonly ttlSeconds: number;
  readonly granted: Step;
  ended: Step | undefined;
}

export function existsThroughout({ granted, ended }: LeaseLife, invoked: Stamp, returned: Stamp): boolean {
  return granted.applied.seq < invoked.seq && (ended === undefined || ended.applied.seq > returned.seq);
}

/**
 * The log on which the members agreed, executed by the model.
 *
 * Its order is only a hint. The checkers compare the observations of clients with the results of the model, and their
 * order in time with the order of the log. A history that passes both is linearizable, whatever the source of the
 * order. One that does not pass is not linearizable, or comes from members that do not follow their own log.
 */
export interface Truth {
  readonly steps: readonly Step[];
  readonly store: ModelStore;
  /** By revision. Undefined for 0 and 1. */
  readonly changes: readonly (readonly Change[] | undefined)[];
  /** When each revision was first reached. Element 1 is the beginning. */
  readonly revisionApplied: readonly Stamp[];
  readonly revision: number;
  readonly compactions: readonly { readonly revision: number; readonly applied: Stamp }[];
  readonly leases: readonly LeaseLife[];
}

const BEGINNING: Stamp = { at: 0, seq: 0 };

export function buildTruth(history: History): Truth {
  const model = new Model(minTtlSeconds(history.facts));
  const steps: Step[] = [];
  const changesOf: (readonly Change[] | undefined)[] = [undefined, undefined];
  const revisionApplied: Stamp[] = [BEGINNING, BEGINNING];
  const compactions: Truth["compactions"][number][] = [];
  const leases: LeaseLife[] = [];
  const live = new Map<bigint, LeaseLife>();
  let latest = BEGINNING;

  for (const put of history.facts.originalPuts ?? []) {
    changesOf.push(model.execute(put).changes);
    revisionApplied.push(BEGINNING);
  }
  for (const applied of entriesInOrder(history)) {
    const { command, entry } = applied;
    if (command === undefined) continue;
    // Because of a snapshot, the first apply of index 8 may be seen before that of index 7.
    if (applied.applied.seq > latest.seq) latest = applied.applied;
    const { result, changes } = model.execute(command);
    const { revision } = model;
    const step: Step = { index: entry.index, command, result, revision, applied: latest };
    steps.push(step);
    if (changes.length > 0) {
      changesOf.push(changes);
      revisionApplied.push(latest);
    }
    if (result.kind === "refused") continue;
    if (command.kind === "compact") compactions.push({ revision: command.revision, applied: latest });
    if (command.kind === "leaseGrant") {
      const { ttlSeconds = 0 } = model.leases.get(command.id) ?? {};
      const life = { id: command.id, ttlSeconds, granted: step, ended: undefined };
      leases.push(life);
      live.set(command.id, life);
    }
    if (command.kind === "leaseRevoke") {
      const life = live.get(command.id);
      if (life !== undefined) life.ended = step;
      live.delete(command.id);
    }
  }
  const { store, revision } = model;
  return { steps, store, changes: changesOf, revisionApplied, revision, compactions, leases };
}

/** In ascending order, without entries that no member applied. */
export function entriesInOrder(history: History): readonly AppliedEntry[] {
  return history.log.filter((entry) => entry !== undefined);
}

/** The highest revision that any member had reached at `seq`. */
export function revisionAt(truth: Truth, seq: number): number {
  return Math.max(1, countBefore(truth.revisionApplied, (applied) => applied.seq <= seq) - 1);
}

/** The highest compact revision that any member had reached at `seq`. -1 if there was none. */
export function compactRevisionAt(truth: Truth, seq: number): number {
  return truth.compactions.findLast(({ applied }) => applied.seq <= seq)?.revision ?? -1;
}
