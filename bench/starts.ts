import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { quorate, quorateScript, startCluster } from "../test/support/cluster.ts";
import { runProgram, UsageError, wholeNumber } from "../test/support/harness.ts";
import { LAST_RELEASE, releasedCommand } from "../test/support/released-version.ts";
import { meanMemoryMiB } from "./peers/costs.ts";
import { type Running, type Store, storesOf, withClusters } from "./peers/stores.ts";
import { less, type Row, Table } from "./peers/table.ts";

const USAGE = `usage: QUORATE_BIN=EXECUTABLE node --import tsx bench/starts.ts [--rounds 15]

Restarts followers of etcd, of the last release, of bin/quorate and of the single executable, in turns. Each store has three members.
Needs Linux and \`npm run build\`. \`node scripts/build/executable.mjs FOLDER\` makes the executable.`;

const CPU = less("CPU time until a follower is ready, ms");
const MEMORY = less("Resident memory of an idle member, MiB");
const REST_SECONDS = 12;

function programStore(title: string, binary: string): Store {
  return { title, protocol: "etcd", isQuorate: true, start: () => startCluster(3, [], binary) };
}

/** The time of all threads, and of the children that have ended. The ticks of /proc/PID/stat are too coarse for the threads. */
function cpuMs(pid: number): number {
  const read = (file: string): string => readFileSync(`/proc/${pid}/${file}`, "utf8");
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => Number.parseFloat(read(`task/${id}/schedstat`)) / 1e6);
  const children = read("stat")
    .replace(/^.*\) /, "")
    .split(" ")
    .slice(13, 15);
  return [...threads, ...children.map((ticks) => 10 * Number(ticks))].reduce((sum, ms) => sum + ms);
}

/** Kills followers, and starts them together. Returns the time until all are ready, and the CPU time of the first. */
async function restart({ cluster }: Running, count: number): Promise<{ wallMs: number; cpuMs: number | undefined }> {
  const followers = (await cluster.followers()).slice(0, count);
  await Promise.all(followers.map((member) => member.kill()));
  const startedAt = performance.now();
  for (const member of followers) member.start();
  const [first] = await Promise.all(followers.map((member) => member.ready().then(() => cpuMs(member.pid))));
  return { wallMs: performance.now() - startedAt, cpuMs: first };
}

await runProgram(USAGE, async (signal) => {
  const { values } = parseArgs({ options: { rounds: { type: "string", default: "15" } } });
  const rounds = wholeNumber("rounds", values.rounds);
  if (quorate === quorateScript) throw new UsageError("QUORATE_BIN must name the single executable");
  const released = programStore("Script of the last release", releasedCommand(LAST_RELEASE));
  const [script, executable] = [programStore("Script", quorateScript), programStore("Executable", quorate)];
  const stores = [...storesOf(["etcd"], undefined), released, script, executable];
  const table = new Table(stores);
  await withClusters(stores, async (all) => {
    for (let round = 0; round < rounds; round++) {
      for (const store of all) {
        signal.throwIfAborted();
        const one = await restart(store, 1);
        table.add(CPU, store, one.cpuMs);
        table.add(less("Until a follower is ready, ms"), store, one.wallMs);
        table.add(less("Until two followers are ready, ms"), store, (await restart(store, 2)).wallMs);
      }
    }
    await sleep(1_000 * REST_SECONDS, undefined, { signal });
    for (const store of all) table.add(MEMORY, store, meanMemoryMiB(store));
  });
  const ratio = (row: Row, of: Store, to: Store): string => {
    const [a, b] = [of, to].map((store) => table.medians(row)[stores.indexOf(store)]);
    return a === undefined || b === undefined ? "–" : (a / b).toFixed(2);
  };
  table.note(`The script starts with ${ratio(CPU, script, released)} times the CPU time of the last release.`);
  console.log(
    `A cell with a range has the median of ${rounds} restarts. The memory is read after ${REST_SECONDS} s of rest.\n`,
  );
  console.log(table.markdown({ title: "Executable ÷ script", cellOf: (row) => ratio(row, executable, script) }));
  return 0;
});
