/** The puts of one client in each of the first seconds of a new cluster, while V8 still compiles the code of the members. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Order } from "./begin-load.ts";
import { median, ratioOf } from "./judge.ts";
import { cpuOf, faultTexts, type Generator, startGenerator } from "./measure.ts";
import type { Progress } from "./progress.ts";
import type { BenchOptions } from "./run-bench.ts";
import { type Servers, startServers } from "./servers.ts";

export type FirstOptions = Pick<
  BenchOptions,
  "rounds" | "seconds" | "warmUpSeconds" | "makers" | "client" | "valueBytes" | "callKeys" | "start" | "flags"
>;

export interface Second {
  readonly perSecond: number;
  /** Microseconds per put, of all members together. Undefined without /proc. */
  readonly cpu: number | undefined;
}

export interface FirstRun {
  readonly maker: "quorate" | "etcd";
  readonly seconds: readonly Second[];
  readonly faults: readonly string[];
}

/** The least throughput in each second, divided by that of etcd. */
const TARGET = 0.9;

/** One generator serves all clusters. It warms up on a cluster whose results are dropped. */
export async function runFirstSeconds(
  options: FirstOptions,
  shown: Progress,
  signal: AbortSignal,
): Promise<FirstRun[]> {
  const generator = startGenerator();
  const run = async (maker: FirstRun["maker"], seconds: number): Promise<FirstRun> => {
    const servers = await startServers(maker, { ...options.start, flags: options.flags[maker] });
    try {
      return { maker, ...(await putOn(servers, generator, { ...options, seconds }, signal)) };
    } finally {
      await servers.end();
    }
  };
  try {
    await run(options.makers[0] ?? "quorate", options.warmUpSeconds);
    const runs: FirstRun[] = [];
    for (let round = 1; round <= options.rounds; round++) {
      for (const maker of options.makers) {
        shown.begin(`first seconds, ${maker}, round ${round} of ${options.rounds}`);
        const one = await run(maker, options.seconds);
        runs.push(one);
        shown.end(one.seconds.map(({ perSecond }) => whole(perSecond)).join(" "));
      }
    }
    return runs;
  } finally {
    await generator.end();
  }
}

async function putOn(
  servers: Servers,
  generator: Generator,
  { seconds: count, client, valueBytes, callKeys }: FirstOptions,
  signal: AbortSignal,
): Promise<Omit<FirstRun, "maker">> {
  const order: Order = {
    shape: { kind: "calls", calls: "put", connections: 1, clientsPerConnection: 1 },
    endpoints: [(await servers.leader()).endpoint],
    client,
    valueBytes,
    callKeys,
    // Putting the keys first would warm the members up.
    isFilled: true,
  };
  const cpuNow = (): number | undefined => {
    const each = cpuOf(servers.members);
    return each && [...each.values()].reduce((sum, one) => sum + one, 0);
  };
  const seconds: Second[] = [];
  let before = cpuNow();
  const startedAt = performance.now();
  await generator.ask("start", order);
  while (seconds.length < count) {
    await sleep(Math.max(0, startedAt + (seconds.length + 1) * 1_000 - performance.now()), undefined, { signal });
    const lap = await generator.ask("lap");
    const after = cpuNow();
    const isKnown = before !== undefined && after !== undefined && lap.operations > 0;
    seconds.push({
      perSecond: lap.operations / lap.seconds,
      cpu: isKnown ? (after - (before as number)) / lap.operations : undefined,
    });
    before = after;
  }
  return { seconds, faults: faultTexts(await generator.ask("stop")) };
}

/** The median of all rounds, for each second. */
function mediansOf(runs: readonly FirstRun[], maker: FirstRun["maker"], what: keyof Second): (number | undefined)[] {
  const own = runs.filter((run) => run.maker === maker);
  return (runs[0]?.seconds ?? []).map((_, at) => median(own.map(({ seconds }) => seconds[at]?.[what])));
}

function ratiosOf(runs: readonly FirstRun[], what: keyof Second): (number | undefined)[] {
  const theirs = mediansOf(runs, "etcd", what);
  return mediansOf(runs, "quorate", what).map((ours, at) => ratioOf(ours, theirs[at]));
}

/** The seconds, counted from 1, in which the target is missed. */
export function missedSeconds(runs: readonly FirstRun[]): number[] {
  return ratiosOf(runs, "perSecond").flatMap((ratio, at) => (ratio !== undefined && ratio < TARGET ? [at + 1] : []));
}

export function firstSecondsText(runs: readonly FirstRun[]): string {
  const row = (title: string, cells: readonly string[]): string =>
    title.padEnd(28) + cells.map((cell) => cell.padStart(7)).join("");
  const rowsOf = (title: string, what: keyof Second): string[] => [
    row(`${title}, Quorate`, mediansOf(runs, "quorate", what).map(whole)),
    row(`${title}, etcd`, mediansOf(runs, "etcd", what).map(whole)),
    row(
      `${title}, ratio`,
      ratiosOf(runs, what).map((ratio) => ratio?.toFixed(2) ?? "-"),
    ),
  ];
  const missed = missedSeconds(runs);
  return [
    row(
      "second",
      (runs[0]?.seconds ?? []).map((_, at) => String(at + 1)),
    ),
    ...rowsOf("puts per second", "perSecond"),
    ...rowsOf("CPU µs per put", "cpu"),
    ...(missed.length === 0 ? [] : [`below ${TARGET} of etcd's puts in second ${missed.join(", ")}`]),
    ...runs.flatMap(({ maker, faults }) => faults.map((fault) => `NOT VALID: ${maker}: ${fault}`)),
    "",
  ].join("\n");
}

function whole(value: number | undefined): string {
  return value === undefined ? "-" : Math.round(value).toLocaleString("en-US");
}
