/**
 * The cost of the scrub during a pass, as a share of the processor time that put-1000 takes. That load uses all cores, so it loses
 * about the same share of its rate. The rates of two clusters differ by more than that, so they cannot show it.
 */
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../raft/assert.ts";
import { median } from "./judge.ts";
import { type MeasureOptions, measure } from "./measure.ts";
import { cpuMicroseconds } from "./process-costs.ts";
import { type Servers, startServers } from "./servers.ts";
import { CALL_KEYS, VALUE_BYTES, workloads } from "./workloads.ts";

/** The first pass begins just after the load. It reads the store in the first rounds, and then the log. */
const ROUNDS = 4;
const ROUND_SECONDS = 30;
const LOAD: MeasureOptions = {
  seconds: 5,
  warmUpSeconds: 2,
  client: "raw",
  target: "all",
  valueBytes: VALUE_BYTES,
  callKeys: CALL_KEYS,
};

const cpuOf = ({ members }: Servers): number =>
  members.reduce((sum, { pid }) => sum + must(pid && cpuMicroseconds(pid), "this needs /proc"), 0);

const clusters: Servers[] = [];
try {
  const workload = must(
    workloads.find(({ name }) => name === "put-1000"),
    "the workload",
  );
  let loadCpu = 0;
  for (const interval of ["0", "1h"]) {
    const flags = [`--scrub-interval=${interval}`, "--corrupt-check-time=0"];
    const servers = await startServers("quorate", {
      members: 3,
      flags,
      dataDirectory: tmpdir(),
      cpuProfile: undefined,
    });
    clusters.push(servers);
    const { perSecond, cpuOfAll = 0, faults } = await measure(servers, workload, LOAD, new AbortController().signal);
    if (faults.length > 0) throw new Error(faults.join("; "));
    console.log(`--scrub-interval=${interval}: ${Math.round(perSecond)} puts a second`);
    loadCpu = perSecond * cpuOfAll;
  }
  // The members flush and collect garbage after the load.
  await sleep(5_000);
  const shares: number[] = [];
  for (let round = 1; round <= ROUNDS; round++) {
    const before = clusters.map(cpuOf);
    await sleep(1_000 * ROUND_SECONDS);
    const [without = 0, withScrub = 0] = clusters.map((servers, i) => cpuOf(servers) - (before[i] as number));
    shares.push((100 * (withScrub - without)) / ROUND_SECONDS / loadCpu);
    console.log(`round ${round} of ${ROUNDS}: ${shares.at(-1)?.toFixed(2)} %`);
  }
  console.log(
    `the scrub takes ${median(shares)?.toFixed(2)} % of the processor time of put-1000 (median), at most ${Math.max(...shares).toFixed(2)} %`,
  );
} finally {
  await Promise.all(clusters.map((servers) => servers.end()));
}
