/**
 * Measures what a modest client notices of a greedy one, both with etcd's Go client. Each row has a new cluster of three. Exits
 * with 1 if this checkout fails a request of the modest client. Needs Go.
 *
 * usage: node --import tsx bench/crowd.ts [--seconds 6] [--at leader,follower] [--programs quorate,released,etcd] [ROW...]
 * after `npm run build`. A row is a name of GREEDS in crowd/load.ts, `arrive` or `arrive-tls`. ETCD_BIN chooses the etcd.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { createCluster, quorate } from "../test/support/cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { LAST_RELEASE, releasedCommand } from "../test/support/released-version.ts";
import { Certificates, createSecureCluster } from "../test/support/secure-cluster.ts";
import { GREEDS, type Greed, type Job, type Outcome, runJob } from "./crowd/load.ts";
import { buildGoProgram } from "./go-program.ts";
import { machine } from "./machine.ts";

const PROGRAMS = { quorate: () => quorate, released: () => releasedCommand(LAST_RELEASE), etcd: () => etcdBinary };
/** In the last two, 2,000 clients connect while the greedy one sends transactions. */
const ROWS = [...(Object.keys(GREEDS) as Greed[]), "arrive", "arrive-tls"] as const;
const PLACES = ["leader", "follower"] as const;
/** The greedy client starts this much earlier, and ends this much later. */
const [LEAD_SECONDS, TRAIL_SECONDS] = [2, 0.5];
const ARRIVE_SECONDS = 20;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: "string", default: "6" },
    at: { type: "string", default: PLACES.join() },
    programs: { type: "string", default: Object.keys(PROGRAMS).join() },
  },
});
if (!(Number(values.seconds) > 0)) throw new Error(`--seconds must be a number above 0, not ${values.seconds}`);

function chosen<T extends string>(words: readonly string[], known: readonly T[]): readonly T[] {
  const unknown = words.find((word) => !known.includes(word as T));
  if (unknown !== undefined) throw new Error(`${unknown} is not one of ${known.join(", ")}`);
  return words.length === 0 ? known : (words as T[]);
}

/** The modest client is at the leader. Clients that arrive use the member of the greedy one. */
async function measure(load: string, binary: string, row: (typeof ROWS)[number], at: (typeof PLACES)[number]) {
  const isArrival = row === "arrive" || row === "arrive-tls";
  const seconds = isArrival ? ARRIVE_SECONDS : Number(values.seconds);
  const tls = row === "arrive-tls" ? new Certificates() : undefined;
  const cluster = await (tls ? createSecureCluster(tls, [binary, binary, binary]) : createCluster(3, [], binary));
  const run = (kind: Job["kind"], { endpoint }: { endpoint: string }, seconds: number) =>
    runJob(load, { kind, endpoint, seconds, certificates: tls?.files.directory });
  try {
    await cluster.start();
    const [leader, busy] = [await cluster.leader(), await cluster[at]()];
    await run("fill", leader, 120);
    const [greedy, modest] = await Promise.all([
      run(isArrival ? "txns" : row, busy, LEAD_SECONDS + seconds + TRAIL_SECONDS),
      sleep(LEAD_SECONDS * 1_000).then(() =>
        isArrival ? run("arrive", busy, seconds) : run("modest", leader, seconds),
      ),
    ]);
    return { greedy, modest, seconds, rate: greedy.done / (LEAD_SECONDS + seconds + TRAIL_SECONDS) };
  } finally {
    await cluster.destroy();
    tls?.files.remove();
  }
}

const percentile = (times: readonly number[] = [], share: number): string =>
  times.toSorted((a, b) => a - b)[Math.ceil(times.length * share) - 1]?.toFixed(0) ?? "";
const failuresOf = ({ failures }: Outcome): string =>
  Object.entries(failures)
    .map(([text, count]) => `${count} ${text}`)
    .join("; ");

const rows = chosen(positionals, ROWS);
const places = chosen(values.at.split(","), PLACES);
const programs = chosen(values.programs.split(","), Object.keys(PROGRAMS) as (keyof typeof PROGRAMS)[]);
const directory = await mkdtemp(join(tmpdir(), "quorate-crowd-"));
try {
  const load = await buildGoProgram("crowd", directory);
  const here = machine(directory);
  console.log(
    `${here.cpu}, ${here.cores} cores, load ${here.load.toFixed(1)}, Node ${here.node}, etcd ${here.etcd}, in ms\n`,
  );
  console.log(
    "| greedy | at | program | puts sent per s | put p50 | put p99 | read p99 | slowest connect | failed | greedy per s | failed |",
  );
  console.log(`${"|---".repeat(11)}|`);
  for (const [row, at] of rows.flatMap((row) => places.map((at) => [row, at] as const))) {
    for (const program of programs) {
      const { greedy, modest, seconds, rate } = await measure(load, PROGRAMS[program](), row, at);
      const { put, read, connect } = modest.timesMs;
      const times = [percentile(put, 0.5), percentile(put, 0.99), percentile(read, 0.99), percentile(connect, 1)];
      const reached = put === undefined ? "" : (put.length / seconds).toFixed(1);
      const cells = [row, at, program, reached, ...times, failuresOf(modest), rate.toFixed(1), failuresOf(greedy)];
      console.log(`| ${cells.join(" | ")} |`);
      if (program === "quorate" && failuresOf(modest) !== "") process.exitCode = 1;
    }
  }
} finally {
  await rm(directory, { recursive: true, force: true });
}
