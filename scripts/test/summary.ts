/** What steps.ts prints about the steps that have ended. */
import type { Note } from "./notes.ts";

export interface Result {
  readonly name: string;
  failure: string | undefined;
  /** Undefined if the step has not run. */
  time?: { readonly start: number; readonly end: number };
  notes: readonly Note[];
}

const FAILURES_SHOWN = 10;
const COSTLIEST_SHOWN = 5;

/** The time during which at least one of the steps ran. They are in the order of their starts. */
function clock(results: readonly Result[]): string {
  let [ms, latest] = [0, 0];
  for (const { start, end } of results.flatMap(({ time }) => time ?? [])) {
    ms += Math.max(0, end - Math.max(start, latest));
    latest = Math.max(latest, end);
  }
  const seconds = Math.round(ms / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`.padStart(6);
}

const verdict = (failure: string | undefined): string => (failure === undefined ? "passed" : `FAILED: ${failure}`);

function costs(notes: readonly Note[]): string[] {
  return notes
    .filter((note) => "cpuSeconds" in note)
    .sort((a, b) => a.cpuSeconds - b.cpuSeconds)
    .map(({ file, cpuSeconds }) => `${cpuSeconds.toFixed(1).padStart(6)} s CPU  ${file}`);
}

/** Each file of the step gets a further line. */
export function lineOf(result: Result): string {
  return [`${clock([result])}  ${result.name} ${verdict(result.failure)}`, ...costs(result.notes)].join("\n");
}

const failuresOf = ({ notes }: Result): string[] => notes.flatMap((note) => ("failure" in note ? note.failure : []));

export function summaryOf(results: readonly Result[]): string {
  const costliest = costs(results.flatMap(({ notes }) => notes)).slice(-COSTLIEST_SHOWN);
  const lines = costliest.length === COSTLIEST_SHOWN ? ["", "The most expensive files:", ...costliest, ""] : [""];
  for (const name of new Set(results.map((result) => result.name))) {
    const suite = results.filter((result) => result.name === name);
    const failed = suite.filter(({ failure }) => failure !== undefined);
    lines.push(`${clock(suite)}  ${name.padEnd(15)} ${verdict(failed[0]?.failure)}`);
    for (const test of failed.flatMap(failuresOf).slice(0, FAILURES_SHOWN)) lines.push(`          ${test}`);
  }
  const passed = results.filter(({ failure }) => failure === undefined).length;
  lines.push(`${clock(results)}  in all`, `steps: ${passed} passed, ${results.length - passed} failed`);
  return lines.join("\n");
}
