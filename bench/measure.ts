/** One measurement: a new cluster, one workload, one period of time. */
import { setTimeout as sleep } from "node:timers/promises";
import { Helper } from "../test/support/helper.ts";
import type { Order } from "./begin-load.ts";
import type { Generated, GeneratorDesk } from "./generator.ts";
import type { Spread } from "./histogram.ts";
import type { ClientKind } from "./lane.ts";
import type { Faults } from "./meter.ts";
import { cpuMicroseconds, residentBytes } from "./process-costs.ts";
import type { Server, Servers } from "./servers.ts";
import type { Workload } from "./workloads.ts";

export interface MeasureOptions {
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly client: ClientKind;
  /** Whether connections go to the leader only, or to all members in turn. */
  readonly target: "leader" | "all";
  readonly valueBytes: number;
  /** Single calls choose from this number of keys. */
  readonly callKeys: number;
  /** Whether an earlier measurement has put the keys on these servers. */
  readonly isFilled?: boolean;
  /** Clients send this token with each request. */
  readonly token?: string | undefined;
}

/** The result of one measurement, in microseconds. */
export interface Run {
  readonly perSecond: number;
  readonly operations: number;
  readonly seconds: number;
  readonly p50?: number;
  readonly p99?: number;
  readonly max: number;
  readonly others?: Spread;
  /** CPU time per operation. */
  readonly cpuOfLeader?: number;
  readonly cpuOfAll?: number;
  /** The resident memory of each member at the end, in bytes. The leader is the first. */
  readonly memory?: readonly number[];
  /** The CPU time of the generator, as a part of one core. */
  readonly generatorShare?: number;
  readonly generatorPauseMs?: number;
  /** Failed calls and wrong responses. */
  readonly faults: readonly string[];
  /** Reasons for which the values may be wrong. */
  readonly notes: readonly string[];
}

/** The time after a load until servers have released their memory. */
const SETTLE_SECONDS = 5;
/** If the generator uses more than this part of a core, it may limit the result. */
const BUSY_SHARE = 0.9;

export type Generator = Helper<GeneratorDesk>;

export function startGenerator(): Generator {
  return new Helper<GeneratorDesk>("generator.ts", "bench");
}

/** Without a running generator, starts one for this measurement. */
export async function measure(
  servers: Servers,
  workload: Workload,
  options: MeasureOptions,
  signal: AbortSignal,
  generator?: Generator,
): Promise<Run> {
  const leader = await servers.leader();
  const run = await runLoad(servers, leader, workload, options, signal, generator);
  const after = await servers.leader();
  if (after.endpoint === leader.endpoint) return run;
  return { ...run, notes: [...run.notes, "the leader changed"] };
}

async function runLoad(
  servers: Servers,
  leader: Server,
  { shape }: Workload,
  options: MeasureOptions,
  signal: AbortSignal,
  running?: Generator,
): Promise<Run> {
  const { members } = servers;
  const endpoints = options.target === "leader" ? [leader.endpoint] : members.map(({ endpoint }) => endpoint);
  const { client, valueBytes, callKeys, isFilled = false, token } = options;
  const order: Order = { shape, endpoints, client, valueBytes, callKeys, isFilled, token };
  const generator = running ?? startGenerator();
  const unlessAborted = aborting(signal);
  try {
    if (shape.kind === "fill") {
      const before = cpuOf(members);
      const measured = await unlessAborted(generator.ask("fill", order));
      const cpu = since(before, cpuOf(members));
      await sleep(SETTLE_SECONDS * 1_000, undefined, { signal });
      return runOf(measured, measured, cpu, members, leader);
    }
    await unlessAborted(generator.ask("start", order));
    await sleep(options.warmUpSeconds * 1_000, undefined, { signal });
    await generator.ask("begin");
    const before = cpuOf(members);
    await sleep(options.seconds * 1_000, undefined, { signal });
    const measured = await generator.ask("end");
    const cpu = since(before, cpuOf(members));
    const memory = memoryOf(members, leader);
    const faults = await unlessAborted(generator.ask("stop"));
    return { ...runOf(measured, faults, cpu, members, leader), ...memory };
  } finally {
    if (running === undefined) await generator.end();
  }
}

function runOf(
  measured: Generated,
  faults: Faults,
  cpu: ReadonlyMap<Server, number> | undefined,
  members: readonly Server[],
  leader: Server,
): Run {
  const { operations, seconds, latencyUs, othersUs, generatorCpuUs, ownPauseMs } = measured;
  const share = generatorCpuUs / 1e6 / seconds;
  return {
    perSecond: operations / seconds,
    operations,
    seconds,
    p50: latencyUs.p50,
    p99: latencyUs.p99,
    max: latencyUs.max,
    ...(othersUs === undefined ? {} : { others: othersUs }),
    ...cpuPerOperation(cpu, leader, operations),
    ...memoryOf(members, leader),
    generatorShare: share,
    generatorPauseMs: ownPauseMs,
    faults: [...faultTexts(faults), ...(operations === 0 ? ["nothing was answered"] : [])],
    notes: share > BUSY_SHARE ? [`the generator took ${Math.round(share * 100)} % of a core`] : [],
  };
}

export function faultTexts({ failures, problems }: Faults): string[] {
  return [...Object.entries(failures).map(([status, count]) => `${count} calls ended with ${status}`), ...problems];
}

/** Returns undefined if one of the processes is not known. */
export function cpuOf(members: readonly Server[]): ReadonlyMap<Server, number> | undefined {
  const all = new Map<Server, number>();
  for (const member of members) {
    const cpu = member.pid === undefined ? undefined : cpuMicroseconds(member.pid);
    if (cpu === undefined) return undefined;
    all.set(member, cpu);
  }
  return all;
}

type Cpu = ReadonlyMap<Server, number> | undefined;

function since(before: Cpu, after: Cpu): Cpu {
  if (before === undefined || after === undefined) return undefined;
  return new Map([...after].map(([server, cpu]) => [server, cpu - (before.get(server) ?? 0)]));
}

function cpuPerOperation(cpu: Cpu, leader: Server, operations: number): Pick<Run, "cpuOfLeader" | "cpuOfAll"> {
  if (cpu === undefined || operations === 0) return {};
  const all = [...cpu.values()].reduce((sum, one) => sum + one, 0);
  return { cpuOfLeader: (cpu.get(leader) ?? 0) / operations, cpuOfAll: all / operations };
}

function memoryOf(members: readonly Server[], leader: Server): Pick<Run, "memory"> {
  const leaderFirst = [...members].sort((a, b) => Number(b === leader) - Number(a === leader));
  const bytes = leaderFirst.map(({ pid }) => (pid === undefined ? undefined : residentBytes(pid)));
  return bytes.every((one) => one !== undefined) ? { memory: bytes } : {};
}

/** Rejects when the signal is aborted. The result of the work is then ignored. */
function aborting(signal: AbortSignal): <T>(work: Promise<T>) => Promise<T> {
  return (work) =>
    new Promise((resolve, reject) => {
      const abort = (): void => reject(signal.reason);
      if (signal.aborted) abort();
      signal.addEventListener("abort", abort);
      work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
    });
}
