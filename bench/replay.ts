/**
 * Compares the speed of `quorate restore` from an archive with that of put-1000, which has written the archive. The load runs in
 * rounds, each followed by a compaction. So the restores to the end of each round show whether memory grows with the archive.
 *
 * usage: node --import tsx bench/replay.ts   after `npm run build`, on Linux
 */
import { execFileSync } from "node:child_process";
import { tmpdir } from "node:os";
import { must } from "../raft/assert.ts";
import { quorate } from "../test/support/cluster.ts";
import { withFolder } from "../test/support/harness.ts";
import { metricsOf, sumOf } from "../test/support/metrics.ts";
import { until } from "../test/support/until.ts";
import { median } from "./judge.ts";
import { type MeasureOptions, measure } from "./measure.ts";
import { startServers } from "./servers.ts";
import { timedRestore } from "./timed-restore.ts";
import { CALL_KEYS, VALUE_BYTES, workloads } from "./workloads.ts";

const ROUNDS = 6;
const LOAD: MeasureOptions = {
  seconds: 3,
  warmUpSeconds: 1,
  client: "raw",
  target: "leader",
  valueBytes: VALUE_BYTES,
  callKeys: CALL_KEYS,
};

async function writeArchive(url: string) {
  const workload = must(
    workloads.find(({ name }) => name === "put-1000"),
    "the workload",
  );
  const start = { members: 3, flags: [`--archive=${url}`], dataDirectory: tmpdir(), cpuProfile: undefined };
  const servers = await startServers("quorate", start);
  const most = async (name: string): Promise<number> =>
    Math.max(...(await Promise.all(servers.members.map(metricsOf))).map((page) => sumOf(page, name)));
  const rounds: { readonly perSecond: number; readonly revision: number }[] = [];
  try {
    while (rounds.length < ROUNDS) {
      const { perSecond, faults } = await measure(servers, workload, LOAD, new AbortController().signal);
      if (faults.length > 0) throw new Error(faults.join("; "));
      const revision = await most("etcd_debugging_mvcc_current_revision");
      execFileSync(quorate, ["compaction", `${revision}`, `--endpoints=${servers.members[0]?.endpoint}`]);
      rounds.push({ perSecond, revision });
    }
    await until("the last upload", async () => (await most("quorate_archive_lag_seconds")) === 0);
  } finally {
    await servers.end();
  }
  return rounds;
}

await withFolder(async (folder) => {
  const url = `file://${folder}`;
  const rounds = await writeArchive(url);
  const puts = median(rounds.map(({ perSecond }) => perSecond)) ?? 0;
  console.log(
    `put-1000: ${Math.round(puts)} a second\n\n| Entries | Seconds | Times put-1000 | Peak memory, MiB |\n|---|---|---|---|`,
  );
  for (const { revision } of rounds) {
    const { seconds, peakKib, printed } = await timedRestore([
      url,
      `--to-revision=${revision}`,
      `--data-dir=${folder}/${revision}`,
    ]);
    const entries = Number(/and (\d+) entries/.exec(printed)?.[1]);
    console.log(`| ${entries} | ${seconds.toFixed(1)} | ${(entries / seconds / puts).toFixed(1)} | ${peakKib >> 10} |`);
  }
});
