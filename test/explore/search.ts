/** The breadth-first search. It finds the shortest schedule that breaks a promise, or shows that there is none within the bounds. */
import { runScript } from "../raft/interpreter.ts";
import { type Configuration, setupOf } from "./configuration.ts";
import { StateSpace } from "./state-space.ts";
import { StateTable } from "./state-table.ts";

/** Keeps the functions that the search never calls in its bundle, so that they are reported. */
export * as core from "../../raft/raft.ts";

export interface Limits {
  readonly seconds: number;
  /** The resident memory of the process. */
  readonly bytes: number;
}

export interface Result {
  readonly end: "complete" | "fault" | "time" | "memory";
  readonly states: number;
  readonly highest: { readonly term: number; readonly index: number };
  /** The schedule that leads to the fault, or else to the last state. */
  readonly script: string;
  readonly steps: number;
  readonly fault?: string;
}

const STATES_BETWEEN_LOOKS = 4_096;

/** `onProgress` is first called after the setup. */
export function search(configuration: Configuration, limits: Limits, onProgress?: (states: number) => void): Result {
  const deadline = performance.now() + limits.seconds * 1_000;
  const space = new StateSpace(configuration);
  const state = space.initial.slice();
  const table = new StateTable(state.length, limits.bytes);
  let current = 0;
  const add = (next: Int32Array): void => table.add(next, current);
  const result = (end: Result["end"], ...last: (readonly string[])[]): Result => {
    const steps = [...stepsTo(space, table, Math.min(current, table.size - 1)), ...last];
    const script = [...setupOf(configuration), "", ...steps.flat(), ""].join("\n");
    return { end, states: table.size, highest: space.moves.highest, script, steps: steps.length };
  };
  for (add(state); current < table.size; current++) {
    if (current % STATES_BETWEEN_LOOKS === 0) {
      onProgress?.(table.size);
      if (performance.now() > deadline) return result("time");
      if (process.memoryUsage.rss() + table.nextBytes > limits.bytes) return result("memory");
    }
    try {
      space.forEachNext(table.read(current, state), add);
    } catch (error) {
      const found = result("fault", space.lines);
      const fault = faultOf(found.script);
      // Then the search itself has failed.
      if (fault === undefined) throw error;
      return { ...found, fault };
    }
  }
  return result("complete");
}

function stepsTo(space: StateSpace, table: StateTable, number: number): (readonly string[])[] {
  if (number === 0) return [];
  const parent = table.parentOf(number);
  const goal = table.read(number, space.initial.slice());
  let lines: readonly string[] | undefined;
  space.forEachNext(table.read(parent, space.initial.slice()), (next) => {
    if (next.every((word, at) => word === goal[at])) lines ??= space.lines;
  });
  if (lines === undefined) throw new Error(`no step leads from state ${parent} to ${number}`);
  return [...stepsTo(space, table, parent), lines];
}

/** Runs a script on a whole cluster, without the search. Returns what its last command breaks, and throws if an earlier one fails. */
function faultOf(script: string): string | undefined {
  try {
    runScript(script);
    return undefined;
  } catch (error) {
    const { message, cause } = error as Error;
    if (!message.startsWith(`line ${script.trimEnd().split("\n").length}:`)) throw error;
    return (cause as Error).message;
  }
}
