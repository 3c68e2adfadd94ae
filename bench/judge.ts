/** Computes medians of several runs, the ratios of Quorate to etcd, and whether they meet the targets. */
import type { Run } from "./measure.ts";
import type { Maker } from "./servers.ts";
import type { Targets, Workload } from "./workloads.ts";

/** All runs of one workload, in their order. */
export interface Result {
  readonly workload: Workload;
  readonly runs: readonly { readonly maker: Maker; readonly run: Run }[];
}

/** Each value is a separate median, so they may come from different runs. In microseconds and bytes. */
export interface Medians {
  readonly perSecond: number | undefined;
  readonly p50: number | undefined;
  readonly p99: number | undefined;
  readonly max: number | undefined;
  readonly othersPerSecond: number | undefined;
  readonly othersP50: number | undefined;
  readonly othersP99: number | undefined;
  readonly othersMax: number | undefined;
  readonly cpuOfLeader: number | undefined;
  readonly cpuOfAll: number | undefined;
  readonly memoryOfLeader: number | undefined;
  readonly memoryOfAll: number | undefined;
  readonly generatorShare: number | undefined;
  /** The largest deviation of a rate from the median, as a part of the median. */
  readonly scatter: number | undefined;
}

export type Measure = keyof Targets;

export interface Verdict {
  readonly measure: Measure;
  /** Undefined if one side has no value. */
  readonly ratio: number | undefined;
  readonly target: number | undefined;
  /** Undefined if there is no target. */
  readonly isMet: boolean | undefined;
}

export const MEASURES: readonly Measure[] = ["throughput", "p99", "cpu", "memory"];

export function median(values: readonly (number | undefined)[]): number | undefined {
  const known = values.filter((value) => value !== undefined).sort((a, b) => a - b);
  const middle = known.length >> 1;
  const upper = known[middle];
  const lower = known[known.length % 2 === 1 ? middle : middle - 1];
  return upper === undefined || lower === undefined ? undefined : (upper + lower) / 2;
}

export function mediansOf(runs: readonly Run[]): Medians {
  const of = (pick: (run: Run) => number | undefined): number | undefined => median(runs.map(pick));
  const perSecond = of((run) => run.perSecond);
  const off = runs.map((run) => Math.abs(run.perSecond / (perSecond ?? 1) - 1));
  return {
    perSecond,
    p50: of((run) => run.p50),
    p99: of((run) => run.p99),
    max: of((run) => run.max),
    othersPerSecond: of((run) => run.others && run.others.count / run.seconds),
    othersP50: of((run) => run.others?.p50),
    othersP99: of((run) => run.others?.p99),
    othersMax: of((run) => run.others?.max),
    cpuOfLeader: of((run) => run.cpuOfLeader),
    cpuOfAll: of((run) => run.cpuOfAll),
    memoryOfLeader: of((run) => run.memory?.[0]),
    memoryOfAll: of((run) => run.memory?.reduce((sum, bytes) => sum + bytes, 0)),
    generatorShare: of((run) => run.generatorShare),
    scatter: runs.length < 2 ? undefined : Math.max(...off),
  };
}

export function runsOf(result: Result, maker: Maker): Run[] {
  return result.runs.filter((one) => one.maker === maker).map(({ run }) => run);
}

/** More throughput is better, and less of everything else. CPU time and memory are the sums of all members. */
export function verdictsOf(result: Result): Verdict[] {
  const { targets } = result.workload;
  const runs = [runsOf(result, "quorate"), runsOf(result, "etcd")] as const;
  const [ours, theirs] = [mediansOf(runs[0]), mediansOf(runs[1])];
  const isCompared = runs.every(({ length }) => length > 0);
  return MEASURES.map((measure) => {
    const ratio = ratioOf(figureOf(ours, measure), figureOf(theirs, measure));
    const target = targets[measure];
    if (target === undefined || !isCompared) return { measure, ratio, target, isMet: undefined };
    const isMet = ratio !== undefined && (measure === "throughput" ? ratio >= target : ratio <= target);
    return { measure, ratio, target, isMet };
  });
}

function figureOf(medians: Medians, measure: Measure): number | undefined {
  switch (measure) {
    case "throughput":
      return medians.perSecond;
    case "p99":
      return medians.p99;
    case "cpu":
      return medians.cpuOfAll;
    case "memory":
      return medians.memoryOfAll;
  }
}

export function ratioOf(ours: number | undefined, theirs: number | undefined): number | undefined {
  return ours === undefined || theirs === undefined || theirs === 0 ? undefined : ours / theirs;
}

/** Returns the faults that make the results invalid, with the workload. */
export function faultsOf(results: readonly Result[]): string[] {
  return results.flatMap(({ workload, runs }) =>
    runs.flatMap(({ maker, run }) => run.faults.map((fault) => `${workload.name}, ${maker}: ${fault}`)),
  );
}

/** Returns the missed targets of the workloads that were measured with both. */
export function missedOf(results: readonly Result[]): string[] {
  const hasBoth = (result: Result): boolean =>
    runsOf(result, "quorate").length > 0 && runsOf(result, "etcd").length > 0;
  return results.filter(hasBoth).flatMap((result) =>
    verdictsOf(result)
      .filter(({ isMet }) => isMet === false)
      .map(
        ({ measure, ratio, target }) =>
          `${result.workload.name}: ${measure} ${ratio?.toFixed(2) ?? "?"}, not ${target}`,
      ),
  );
}
