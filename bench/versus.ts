/**
 * Compares this checkout with another one, or a cluster with itself. Both sides get the load in short turns. A shared
 * machine can change its speed by a factor of four within a minute, but two neighbouring turns mostly see the same one.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { quorate } from "../test/support/cluster.ts";
import { metricsOf, sumOf } from "../test/support/metrics.ts";
import { createLogin } from "./first-user.ts";
import { median } from "./judge.ts";
import { type MeasureOptions, measure, type Run, startGenerator } from "./measure.ts";
import type { Progress } from "./progress.ts";
import { type Servers, type StartOptions, startServers } from "./servers.ts";
import type { Workload } from "./workloads.ts";

export interface VersusOptions extends MeasureOptions {
  readonly workloads: readonly Workload[];
  /** The number of turns that each checkout gets. */
  readonly rounds: number;
  readonly start: StartOptions;
  readonly against: Opponent;
}

/**
 * - checkout: the built one in this directory. Both clusters run at the same time.
 * - no login: the same cluster without authentication. Two clusters of one checkout can differ by a third, because their
 *   processes compile and collect at different times.
 */
export type Opponent = { readonly kind: "checkout"; readonly root: string } | { readonly kind: "no login" };

/** The results of this checkout, or of logged-in clients, divided by those of the other side. */
export interface Versus {
  readonly workload: string;
  readonly throughput: Ratio;
  readonly p99: Ratio;
  readonly cpu: Ratio;
  readonly faults: readonly string[];
}

export interface Ratio {
  readonly median: number;
  /** Half of the turns are between these two. */
  readonly quartiles: readonly [number, number];
}

/** The load of a turn runs this long before it is measured. */
const TURN_WARM_UP_SECONDS = 0.2;

export async function runVersus(options: VersusOptions, shown: Progress, signal: AbortSignal): Promise<Versus[]> {
  const { against, workloads, start } = options;
  if (against.kind === "checkout" && !existsSync(join(against.root, "dist"))) {
    throw new Error(`${against.root} has no built Quorate: npm run build`);
  }
  if (workloads.some(({ shape }) => shape.kind === "fill")) {
    throw new Error("--versus and --login cannot measure the workload memory, which needs new members each time");
  }
  const results: Versus[] = [];
  for (const workload of workloads) {
    const servers = await startServers("quorate", start, quorate);
    try {
      const compare = (ours: Side, theirs: Side): Promise<Versus> =>
        inTurns(ours, theirs, workload, options, shown, signal);
      if (against.kind === "checkout") {
        results.push(
          await besideCheckout(against.root, { ...start, isAudited: false, isArchived: false }, (theirs) =>
            compare({ servers }, { servers: theirs }),
          ),
        );
      } else {
        const login = await createLogin(servers);
        results.push(await compare({ servers, begin: login.on }, { servers, begin: login.off }));
      }
    } finally {
      await servers.end();
    }
  }
  return results;
}

async function besideCheckout<T>(
  root: string,
  start: StartOptions,
  work: (servers: Servers) => Promise<T>,
): Promise<T> {
  const servers = await startServers("quorate", start, join(root, "bin", "quorate"));
  try {
    return await work(servers);
  } finally {
    await servers.end();
  }
}

interface Side {
  readonly servers: Servers;
  /** Called before each turn. Returns the token that clients send. */
  readonly begin?: () => Promise<string | undefined>;
}

async function inTurns(
  ours: Side,
  theirs: Side,
  workload: Workload,
  options: VersusOptions,
  shown: Progress,
  signal: AbortSignal,
): Promise<Versus> {
  const generator = startGenerator();
  try {
    const run = async ({ servers, begin }: Side, how: MeasureOptions): Promise<Run> =>
      measure(servers, workload, { ...how, token: await begin?.() }, signal, generator);
    for (const side of [ours, theirs]) await run(side, { ...options, warmUpSeconds: 0 });
    const turn = { ...options, warmUpSeconds: TURN_WARM_UP_SECONDS, isFilled: true };
    // The warm-up has turns too. After some idle seconds, V8 shrinks its heap and discards compiled code.
    for (let seconds = 0; seconds < options.warmUpSeconds; seconds += options.seconds) {
      for (const side of [ours, theirs]) await run(side, turn);
    }
    const pairs: { readonly our: Run; readonly their: Run }[] = [];
    for (let round = 1; round <= options.rounds; round++) {
      signal.throwIfAborted();
      shown.begin(`${workload.name}, round ${round} of ${options.rounds}`);
      // Not in turns: some machines slow down every few seconds, and would do so during the turns of one side.
      const isOursFirst = Math.random() < 0.5;
      const first = await run(isOursFirst ? ours : theirs, turn);
      const second = await run(isOursFirst ? theirs : ours, turn);
      const pair = isOursFirst ? { our: first, their: second } : { our: second, their: first };
      pairs.push(pair);
      shown.end((pair.our.perSecond / pair.their.perSecond).toFixed(2));
    }
    const ratio = (of: (one: Run) => number | undefined): Ratio =>
      ratioOf(pairs.map(({ our, their }) => (of(our) ?? Number.NaN) / (of(their) ?? Number.NaN)));
    return {
      workload: workload.name,
      throughput: ratio((one) => one.perSecond),
      p99: ratio((one) => one.p99),
      cpu: ratio((one) => one.cpuOfAll),
      faults: [
        ...pairs.flatMap(({ our, their }) => [...our.faults, ...their.faults]),
        ...(options.start.isAudited ? await droppedLines(ours.servers) : []),
        ...(options.start.isArchived ? await archiveFaults(ours.servers) : []),
      ],
    };
  } finally {
    await generator.end();
  }
}

/** An audit log that drops lines would seem cheap. */
async function droppedLines({ members }: Servers): Promise<string[]> {
  const pages = await Promise.all(members.map(metricsOf));
  const dropped = pages.reduce((sum, page) => sum + sumOf(page, "quorate_audit_dropped_lines_total"), 0);
  return dropped === 0 ? [] : [`the audit log has dropped ${dropped} lines`];
}

/** So would an archive that falls behind. */
async function archiveFaults({ members }: Servers): Promise<string[]> {
  const pages = await Promise.all(members.map(metricsOf));
  const most = (name: string): number => Math.max(...pages.map((page) => sumOf(page, `quorate_archive_${name}`)));
  const isSound = most("failures_total") + most("gaps_total") === 0 && most("lag_seconds") < 5;
  return isSound ? [] : ["the archive has failed or fallen behind"];
}

export function ratioOf(ratios: readonly number[]): Ratio {
  const sorted = ratios.filter(Number.isFinite).sort((a, b) => a - b);
  const half = Math.ceil(sorted.length / 2);
  const of = (part: readonly number[]): number => median(part) ?? Number.NaN;
  return { median: of(sorted), quartiles: [of(sorted.slice(0, half)), of(sorted.slice(-half))] };
}

export function versusText(results: readonly Versus[]): string {
  const cell = ({ median: middle, quartiles: [low, high] }: Ratio): string =>
    `${middle.toFixed(2)} (${low.toFixed(2)}-${high.toFixed(2)})`.padEnd(18);
  const width = Math.max(...["workload", ...results.map(({ workload }) => workload)].map((name) => name.length + 2));
  const lines = results.map(({ workload, throughput, p99, cpu }) =>
    `${workload.padEnd(width)}${cell(throughput)}${cell(p99)}${cell(cpu)}`.trimEnd(),
  );
  const faults = results.flatMap(({ workload, faults: all }) => all.map((fault) => `NOT VALID: ${workload}: ${fault}`));
  const head = `${"workload".padEnd(width)}throughput        p99               CPU per operation`;
  return [head, ...lines, ...faults, ""].join("\n");
}
