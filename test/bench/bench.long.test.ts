/** `npm run bench` at a scale that fits between the other suites: what it measures, and that it believes no server. */
import { tmpdir } from "node:os";
import { describe, expect, onTestFinished, test } from "vitest";
import { beginLoad } from "../../bench/begin-load.ts";
import { type Result, runsOf } from "../../bench/judge.ts";
import type { ClientKind } from "../../bench/lane.ts";
import type { Faults } from "../../bench/meter.ts";
import type { Progress } from "../../bench/progress.ts";
import { type BenchOptions, runBench } from "../../bench/run-bench.ts";
import { memoryWorkload, type Shape, type Workload, workloads } from "../../bench/workloads.ts";
import { root } from "../support/cluster.ts";
import { effort } from "../support/effort.ts";
import { run } from "../support/etcdctl.ts";
import { until } from "../support/until.ts";
import { type Fault, startFakeServer } from "./fake-server.ts";

const TIMEOUT_MS = 600_000;
const ENOUGH_SECONDS = 10;
/** Of a load, before its server is told to fail. */
const SOUND_OPERATIONS = 20;
const silent: Progress = { begin: () => undefined, end: () => undefined, clear: () => undefined };

/** With fewer clients and keys. */
function smaller(shape: Shape): Shape {
  switch (shape.kind) {
    case "calls":
      return { ...shape, connections: Math.min(shape.connections, 5) };
    case "list-keys":
      return { ...shape, keys: 1_000 };
    case "bulk":
      return { ...shape, size: 100 };
    case "kubernetes":
      // Two pages of pods.
      return { ...shape, pods: 600, leases: 20 };
    case "fill":
      return { ...shape, keys: Math.min(shape.keys, 1_000) };
  }
}

const small: readonly Workload[] = [...workloads, memoryWorkload].map((workload) => ({
  ...workload,
  shape: smaller(workload.shape),
}));

function workloadOf(name: string): Workload {
  const found = small.find((workload) => workload.name === name);
  if (found === undefined) throw new Error(`no workload ${name}`);
  return found;
}

const base: Omit<BenchOptions, "workloads"> = {
  rounds: 1,
  seconds: 0.5,
  warmUpSeconds: 0.2,
  makers: ["quorate"],
  against: [],
  client: "raw",
  target: "leader",
  valueBytes: 256,
  callKeys: 100,
  start: { members: 1, dataDirectory: tmpdir(), cpuProfile: undefined },
  // Several clusters share one disk.
  flags: { quorate: ["--wal-segment-bytes=4000000", "--unsafe-no-fsync"], etcd: ["--unsafe-no-fsync"] },
};

/** Measures again for longer while a run has nothing to show, because some operations take seconds on a busy machine. */
async function bench(name: string, changes: Partial<BenchOptions> = {}): Promise<Result> {
  const options = { ...base, workloads: [workloadOf(name)], ...changes };
  const [result] = (await runBench(options, silent, new AbortController().signal)) as [Result];
  const isTooShort = result.runs.some(
    ({ run }) => run.operations === 0 || run.cpuOfLeader === 0 || run.others?.count === 0,
  );
  const hasFault = result.runs.some(({ run }) => run.faults.some((fault) => fault !== "nothing was answered"));
  if (!isTooShort || hasFault || options.seconds >= ENOUGH_SECONDS) return result;
  return bench(name, { ...changes, seconds: 3 * options.seconds });
}

function expectSound(result: Result): void {
  const runs = runsOf(result, "quorate");
  expect(runs.length).toBe(1);
  for (const one of runs) {
    expect([result.workload.name, one.faults]).toEqual([result.workload.name, []]);
    expect(one.operations).toBeGreaterThan(0);
    expect(one.perSecond).toBeCloseTo(one.operations / one.seconds, 3);
    expect(one.p50).toBeGreaterThan(0);
    expect(one.p99).toBeGreaterThanOrEqual(one.p50 ?? 0);
    expect(one.max).toBeGreaterThanOrEqual(one.p99 ?? 0);
    if (process.platform !== "linux") continue;
    expect(one.cpuOfLeader).toBeGreaterThan(0);
    expect(one.cpuOfAll).toBeGreaterThanOrEqual(one.cpuOfLeader ?? Number.POSITIVE_INFINITY);
    expect(one.memory?.[0]).toBeGreaterThan(1 << 20);
  }
}

const firstOfEachKind = small.filter((one) => one === small.find(({ shape }) => shape.kind === one.shape.kind));

test.each(effort(firstOfEachKind, small).map(({ name }) => name))(
  "%s, on one member of Quorate",
  { timeout: TIMEOUT_MS },
  async (name) => {
    // Longer than the time-to-live of its leases.
    const result = await bench(name, name === "bulk-leases" ? { seconds: 3 } : {});
    expectSound(result);
    if (name === "list-keys") expect(runsOf(result, "quorate")[0]?.others?.count).toBeGreaterThan(0);
  },
);

describe("what a load makes of a server", () => {
  /** Faults of a load that was sound for some operations, and that the server then failed as it is told to. */
  const faultsWith = async (name: string, fault?: Fault, client: ClientKind = "raw"): Promise<Faults> => {
    const server = await startFakeServer();
    try {
      const { shape } = workloadOf(name);
      const endpoints = [new URL(server.url).host];
      const { load, close } = await beginLoad({ shape, endpoints, client, valueBytes: 256, callKeys: 100 });
      const { meter } = load;
      await until(`${name} is under way`, () => meter.latency.count >= SOUND_OPERATIONS);
      expect(meter.faults()).toEqual({ failures: {}, problems: [] });
      if (fault !== undefined) {
        server.misbehave(fault);
        await until("a fault is found", () => meter.faultCount > 0);
      }
      await load.stop();
      close();
      return meter.faults();
    } finally {
      await server.close();
    }
  };

  const loads = workloads.filter(({ shape }) => shape.kind !== "fill").map(({ name }) => name);
  test.each(loads)("%s: nothing, of one that does as it should", async (name) => {
    expect(await faultsWith(name)).toEqual({ failures: {}, problems: [] });
  });

  test.each<[string, Fault, string]>([
    ["put-1000", "refuses puts", "8 etcdserver: mvcc: database space exceeded"],
    ["put-1000", "answers puts with nothing", "a call is answered with 0 messages"],
    ["put-1000", "answers puts twice", "a call is answered with 2 messages"],
    ["put-1000", "gives revisions again", "of a write after one of"],
    ["put-1000", "breaks connections", "the connection was closed"],
    ["range-lin", "gives other values", "has a value that nobody wrote"],
    ["range-lin", "gives no values", "is there 0 times"],
    ["range-lin", "goes back when it reads", "a read of revision"],
    ["list-keys", "leaves one key out", "the keys came in"],
    ["bulk-compaction", "refuses puts", "database space exceeded"],
    ["bulk-leases", "tells an event twice", "is deleted twice"],
    ["bulk-watches", "tells an event twice", "in event"],
    ["bulk-watches", "ends watches", "a watch ended"],
    ["kubernetes", "denies comparisons", "the comparison of"],
    ["kubernetes", "ignores comparisons", "two changes have replaced"],
    ["kubernetes", "lists the past instead of the present", "after a change of revision"],
    ["kubernetes", "gives other values", "has a value that nobody wrote"],
    ["kubernetes", "tells an event twice", "an event of revision"],
    ["kubernetes", "loses events", "event"],
    ["kubernetes", "promises progress too early", "an event of revision"],
    ["kubernetes", "reads the present instead of the past", "the list of"],
    ["kubernetes", "leaves one key out", "the list of"],
    ["kubernetes", "ends watches", "of a watch"],
  ])("%s: a fault, of one that %s", async (name, fault, found) => {
    expect(JSON.stringify(await faultsWith(name, fault))).toContain(found);
  });

  test("the same through grpc-js", async () => {
    expect(await faultsWith("put-1000", undefined, "grpc-js")).toEqual({ failures: {}, problems: [] });
    const { failures } = await faultsWith("put-1000", "refuses puts", "grpc-js");
    expect(Object.keys(failures)).toEqual(["8 etcdserver: mvcc: database space exceeded"]);
  });

  test("keys that cannot be put, and one of all that is missing from the beginning", async () => {
    const server = await startFakeServer();
    const begin = (name: string) => {
      const endpoints = [new URL(server.url).host];
      return beginLoad({ shape: workloadOf(name).shape, endpoints, client: "raw", valueBytes: 256, callKeys: 100 });
    };
    server.misbehave("leaves one key out");
    const { load, close } = await begin("list-keys");
    await until("a fault is found", () => load.meter.faultCount > 0);
    await load.stop();
    close();
    expect(load.meter.faults().problems[0]).toContain("999 of 1000 keys came");
    server.misbehave("refuses puts");
    await expect(begin("range-lin")).rejects.toThrow("of 100 keys 0 were put");
    await server.close();
  });
});

test("the command exits with 2 if an answer was wrong, and calls the figures not valid", async () => {
  const server = await startFakeServer();
  onTestFinished(() => server.close());
  server.misbehave("gives other values");
  const words = [
    "--rounds=1",
    "--seconds=1",
    "--warm-up=1",
    "--keys=100",
    "--workload=range-lin",
    `--against=${server.url}`,
  ];
  const { code, stdout } = await run(process.execPath, ["--import", "tsx", "bench/main.ts", ...words], {
    cwd: root,
    timeoutMs: 110_000,
  });
  expect(code).toBe(2);
  expect(stdout).toContain("NOT VALID");
});
