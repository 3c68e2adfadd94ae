/** Summarizes the results of many seeds. */
import { sum } from "./collections.ts";
import { EXPECTED_LOOKS } from "./expected-looks.ts";
import type { RunResult } from "./run.ts";

/** The result of a seed from a worker, and the trace hash of a second run, if there was one. */
export interface Answer {
  readonly result: RunResult;
  readonly again: string | undefined;
}

export type Summary = ReturnType<typeof createSummary>;

/** The minimum of successful operations per seed, on average. With fewer, clients could not reach the members. */
const MIN_OPERATIONS_PER_SEED = 50;
/** Operations and common checks are counted if there are at least this many seeds. */
const SEEDS_FOR_LOOKS = 20;
/** A check is common if at least this many are expected per seed. The others depend on what the plans have drawn. */
const COMMON_LOOKS = 10;
/** With at least this many seeds, every kind of operation and of check must have occurred often enough. */
const SEEDS_FOR_EVERYTHING = 200;

const HASH_DIGITS = 16;

export function createSummary() {
  const counts = (): Record<string, number> => ({});
  return {
    seeds: 0,
    simulatedMs: 0,
    /** The part of the simulated time in which faults could happen. */
    faultyMs: 0,
    events: 0,
    /** The sum of all workers. */
    cpuMs: 0,
    operations: counts(),
    checked: counts(),
    faults: counts(),
    failures: [] as { readonly seed: string; readonly checker: string; readonly message: string }[],
    replayed: 0,
    /** Of the disaster whose recovery has needed the most steps. */
    mostSteps: undefined as { readonly steps: number; readonly seed: string } | undefined,
    /** The exclusive or of all trace hashes, which does not depend on the order of the seeds. */
    traceHash: "0".repeat(HASH_DIGITS),
  };
}

export function addTo(summary: Summary, { result, again }: Answer): void {
  summary.seeds++;
  summary.simulatedMs += result.simulatedMs;
  summary.faultyMs += result.faultyMs;
  summary.events += result.events;
  summary.cpuMs += result.cpuMs;
  for (const name of ["operations", "checked", "faults"] as const) {
    const sums = summary[name];
    for (const [key, count] of Object.entries(result[name])) sums[key] = (sums[key] ?? 0) + count;
  }
  const { seed, failure, traceHash, steps } = result;
  if (steps !== undefined && steps > (summary.mostSteps?.steps ?? -1)) summary.mostSteps = { steps, seed };
  const joined = BigInt(`0x${summary.traceHash}`) ^ BigInt(`0x${traceHash}`);
  summary.traceHash = joined.toString(16).padStart(HASH_DIGITS, "0");
  if (failure !== undefined) summary.failures.push({ seed, checker: failure.checker, message: failure.message });
  if (again === undefined) return;
  summary.replayed++;
  if (again === traceHash) return;
  const message = `two runs of it differ: ${traceHash} and ${again}`;
  summary.failures.push({ seed, checker: "replay", message });
}

/**
 * Returns the reason why a run without failures still proves too little, if there is one. `looks` are the required
 * checks, see EXPECTED_LOOKS.
 */
export function shortfall(
  summary: Summary,
  expectedKinds: readonly string[],
  looks: Readonly<Record<string, number>> = EXPECTED_LOOKS,
): string | undefined {
  const total = sum(Object.values(summary.operations));
  if (summary.seeds === 0) return "no seed was run";
  if (summary.seeds < SEEDS_FOR_LOOKS) return total === 0 ? "no operation was answered" : undefined;
  // A disaster has a fixed number of writes.
  if (summary.mostSteps === undefined && total < MIN_OPERATIONS_PER_SEED * summary.seeds) {
    return `only ${total} operations were answered in ${summary.seeds} seeds`;
  }
  const isLong = summary.seeds >= SEEDS_FOR_EVERYTHING;
  const few = tooRare(summary, looks).filter((name) => isLong || (looks[name] ?? 0) >= COMMON_LOOKS);
  if (few.length > 0) return `checkers had too little to look at: ${few.join(", ")}`;
  if (!isLong) return undefined;
  const missing = expectedKinds.filter((kind) => (summary.operations[kind] ?? 0) === 0);
  if (missing.length > 0) return `no operation of these kinds was answered: ${missing.join(", ")}`;
  const idle = Object.keys(looks).filter((name) => (summary.checked[name] ?? 0) === 0);
  if (idle.length > 0) return `checkers had nothing to look at: ${idle.join(", ")}`;
  return undefined;
}

/** The checks that happened less often than expected. */
export function tooRare({ checked, seeds }: Summary, looks: Readonly<Record<string, number>>): string[] {
  return Object.entries(looks).flatMap(([name, least]) => ((checked[name] ?? 0) < least * seeds ? name : []));
}

/** The complete message was printed when the seed failed. */
const MESSAGE_CHARS = 120;

export function describe(summary: Summary, replay: (seed: string) => string): string {
  const { seeds, simulatedMs, faultyMs, events, cpuMs, operations, checked, faults, failures, replayed } = summary;
  const { mostSteps } = summary;
  const each = (total: number): string => (total / Math.max(1, seeds)).toFixed(0);
  const share = simulatedMs === 0 ? 0 : (100 * faultyMs) / simulatedMs;
  const speed = cpuMs === 0 ? 0 : simulatedMs / cpuMs;
  const lines = [
    row("seeds", `${seeds}${replayed > 0 ? `, ${replayed} of them run twice` : ""}`),
    row("simulated time", `${hours(simulatedMs)}, ${each(simulatedMs / 1_000)} s a seed`),
    row("  while faults could strike", `${hours(faultyMs)} (${share.toFixed(0)} %)`),
    row("events", `${events}, ${each(events)} a seed`),
    row("trace hash", summary.traceHash),
    row("speed", `${speed.toFixed(1)} simulated seconds a CPU second`),
    ...(mostSteps ? [row("most steps of the operator", `${mostSteps.steps}, for seed ${mostSteps.seed}`)] : []),
    "",
    row("operations", `${sum(Object.values(operations))} succeeded, ${each(sum(Object.values(operations)))} a seed`),
    ...rows(operations),
    "",
    row("checked", seeds < SEEDS_FOR_EVERYTHING ? `rare ones are required from ${SEEDS_FOR_EVERYTHING} seeds on` : ""),
    ...rows(checked),
    "",
    row("faults injected", String(sum(Object.values(faults)))),
    ...rows(faults),
    "",
    row("failing seeds", String(failures.length)),
  ];
  for (const { seed, checker, message } of failures) {
    const [what = ""] = message.split("\n");
    lines.push(`  ${seed}  ${checker}: ${what.slice(0, MESSAGE_CHARS)}`, `      ${replay(seed)}`);
  }
  return lines.join("\n");
}

function rows(counts: Readonly<Record<string, number>>): string[] {
  return Object.entries(counts)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, count]) => row(`  ${name}`, String(count)));
}

function hours(milliseconds: number): string {
  return `${(milliseconds / 3_600_000).toFixed(2)} h`;
}

function row(name: string, value: string): string {
  return `${name.padEnd(42)} ${value}`.trimEnd();
}
