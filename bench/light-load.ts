import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { runProgram, wholeNumber } from "../test/support/harness.ts";
import { until } from "../test/support/until.ts";
import { type Activity, WORKLOADS, type Workload } from "./light-load/workloads.ts";
import { machine } from "./machine.ts";
import { meanMemoryMiB, totalCpuUs } from "./peers/costs.ts";
import { chosenParts } from "./peers/parts.ts";
import { type Running, withClusters } from "./peers/stores.ts";
import { less, Table } from "./peers/table.ts";
import { Throttles } from "./peers/throttles.ts";
import { chosenStores, STORE_OPTIONS, STORE_USAGE } from "./production/cluster.ts";

const PARTS = [...Object.keys(WORKLOADS), "restart"];
const USAGE = `usage: node --import tsx bench/light-load.ts [options] [PART...]

Measures the CPU time of new clusters under a light load, and a restart with a small part of a core. Takes about nine minutes.
The parts are: ${PARTS.join(", ")}. The restart needs control groups.
${STORE_USAGE}
  --turns N          new clusters of each store in each part (3)`;

const PERIOD_SECONDS = 15;
const SETTLE_SECONDS = 4;
const IDLE_SECONDS = 8;
const RESTART_CORES = 0.15;

/** `shift` is the part of the interval by which the calls are late, so that the stores do not wake up together. */
async function perform(
  { cluster }: Running,
  { perSecond, step }: Activity,
  first: number,
  shift: number,
): Promise<void> {
  const [since, count] = [performance.now(), PERIOD_SECONDS * perSecond];
  const calls = Array.from({ length: count }, async (_, n) => {
    await sleep(Math.max(0, since + (1_000 * (n + shift)) / perSecond - performance.now()));
    await step(first * count + n, cluster.client(cluster.member(n % cluster.members.length)));
  });
  await Promise.all(calls);
}

/** All stores run at the same time, so a change in the speed of the machine affects them alike. */
async function measureLoad(name: string, workload: Workload, stores: readonly Running[], table: Table): Promise<void> {
  // Otherwise the cluster that has started last would be charged with the rest of its start.
  await sleep(1_000 * SETTLE_SECONDS);
  const activities = await Promise.all(stores.map(({ cluster }) => workload(cluster)));
  const period = (number: number) =>
    Promise.all(
      stores.flatMap((store, at) =>
        (activities[at] ?? []).map((activity, index) =>
          perform(store, activity, number, (at + 0.3 * index) / stores.length),
        ),
      ),
    );
  const measure = async (when: string, work: () => Promise<unknown>): Promise<void> => {
    const [since, before] = [performance.now(), stores.map(totalCpuUs)];
    await work();
    for (const [at, store] of stores.entries()) {
      const perSecond = (totalCpuUs(store) - (before[at] as number)) / (performance.now() - since);
      table.add(less(`${name}, ${when}: ms of CPU time a second`), store, perSecond);
    }
  };
  await measure(`the first ${PERIOD_SECONDS} s`, () => period(0));
  await period(1);
  await measure(`after ${2 * PERIOD_SECONDS} s`, () => period(2));
  for (const store of stores) table.add(less(`${name}: MiB of a member`), store, meanMemoryMiB(store));
  // The stores flush their last writes, and return memory.
  await sleep(1_000 * IDLE_SECONDS);
  await measure("idle afterwards", () => sleep(1_000 * IDLE_SECONDS));
}

async function measureRestart(store: Running, table: Table): Promise<void> {
  const { cluster } = store;
  const member = await cluster.follower();
  await cluster.client(member).put("key", "value");
  await member.kill("SIGTERM");
  const throttles = new Throttles();
  const limited = cluster.replace(member, throttles.withCores(member, RESTART_CORES));
  try {
    const since = performance.now();
    limited.start();
    const isRead = (text: string | undefined) => text === "value";
    await until(() =>
      cluster
        .client(limited)
        .text("key")
        .then(isRead, () => false),
    );
    table.add(less(`a restart with ${RESTART_CORES} cores: ms until a read`), store, performance.now() - since);
  } finally {
    await limited.kill();
    throttles.remove();
  }
}

await runProgram(USAGE, async (signal) => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { ...STORE_OPTIONS, turns: { type: "string", default: "3" } },
  });
  const turns = wholeNumber("turns", values.turns);
  const table = new Table(chosenStores(values));
  for (const part of chosenParts(positionals, PARTS)) {
    for (let turn = 1; turn <= turns; turn++) {
      signal.throwIfAborted();
      console.error(`${part}, turn ${turn} of ${turns}`);
      await withClusters(chosenStores(values), async (stores) => {
        const workload = WORKLOADS[part];
        if (workload !== undefined) return await measureLoad(part, workload, stores, table);
        for (const store of stores)
          await measureRestart(store, table).catch((error: unknown) =>
            table.omit(`a restart of ${store.title}`, error),
          );
      });
    }
  }
  const { cpu, cores } = machine();
  console.log(
    `${cpu}, ${cores} cores. The CPU time is that of all three members, in ${turns} new clusters.\n\n${table.markdown()}`,
  );
  return 0;
});
