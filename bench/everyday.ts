import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { inParallel, runProgram, wholeNumber } from "../test/support/harness.ts";
import { Containers } from "./peers/containers.ts";
import { meanMemoryMiB, totalCpuUs } from "./peers/costs.ts";
import { prepareLoad } from "./peers/load.ts";
import { chosenParts } from "./peers/parts.ts";
import { type Running, storesOf, withClusters } from "./peers/stores.ts";
import { less, more, Table } from "./peers/table.ts";
import { Throttles } from "./peers/throttles.ts";

const USAGE = `usage: node --import tsx bench/everyday.ts [options] [idle] [light] [burst] [restart]

Measures what three members of Quorate and of etcd cost with little load. Without a part, it runs all four, in about 6 minutes.
Needs Linux, Go and \`npm run build\`.
  --versus CHECKOUT  also measure another built checkout of Quorate
  --first S          the first period without load, and of the light load (60)
  --seconds S        the length of the other periods (10)
  --rounds N         periods, bursts and restarts of each store (3)`;

const PUTS_PER_SECOND = 40;
const BURST = { clients: 64, seconds: 8 };
const REST_SECONDS = 15;
const CORES = 0.15;

await runProgram(USAGE, async (signal) => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      versus: { type: "string" },
      first: { type: "string", default: "60" },
      seconds: { type: "string", default: "10" },
      rounds: { type: "string", default: "3" },
    },
  });
  const parts = chosenParts(positionals, ["idle", "light", "burst", "restart"]);
  const [rounds, seconds] = [wholeNumber("rounds", values.rounds), wholeNumber("seconds", values.seconds)];
  const firstSeconds = wholeNumber("first", values.first);
  const containers = new Containers();
  const stores = storesOf(["etcd", "quorate"], values.versus, containers.start);
  const [load, table, throttles] = [await prepareLoad(signal), new Table(stores), new Throttles()];

  function note(about: string, store: Running, figure: number): void {
    table.add(less(about), store, figure);
    console.error(`${store.title}: ${about}: ${figure.toFixed(2)}`);
  }

  function noteMemory(ofWhat: string, store: Running): void {
    note(`Resident memory ${ofWhat}, MiB`, store, meanMemoryMiB(store));
    try {
      note(`Working set ${ofWhat}, MiB`, store, containers.meanWorkingSetMiB(store.cluster));
    } catch (error) {
      table.omit("the working set", error);
    }
  }

  async function cpuDuring<T>(when: string, store: Running, work: () => Promise<T>): Promise<T> {
    const [before, startedAt] = [totalCpuUs(store), performance.now()];
    const result = await work();
    note(`CPU time ${when}, ms a second`, store, (totalCpuUs(store) - before) / (performance.now() - startedAt));
    return result;
  }

  async function idle(store: Running): Promise<void> {
    const rest = (seconds: number) => () => sleep(1_000 * seconds, undefined, { signal });
    await cpuDuring(`when idle in the first ${firstSeconds} s`, store, rest(firstSeconds));
    for (let round = 0; round < rounds; round++) await cpuDuring("when idle later", store, rest(seconds));
    noteMemory("of an idle member", store);
  }

  async function light(store: Running): Promise<void> {
    async function period(when: string, seconds: number): Promise<void> {
      const { perSecond } = await cpuDuring(`at ${PUTS_PER_SECOND} puts a second ${when}`, store, () =>
        load(store, { clients: 1, seconds, intervalMs: 1_000 / PUTS_PER_SECOND }),
      );
      table.add(more(`Puts a second that were reached ${when}`), store, perSecond);
    }
    await period(`in the first ${firstSeconds} s`, firstSeconds);
    for (let round = 0; round < rounds; round++) await period("later", seconds);
    noteMemory("of a member after these puts", store);
  }

  async function burst(all: readonly Running[]): Promise<void> {
    for (const store of all) {
      await load(store, BURST);
      noteMemory(`of a member after ${BURST.seconds} s with ${BURST.clients} clients`, store);
    }
    await sleep(1_000 * REST_SECONDS, undefined, { signal });
    for (const store of all) noteMemory(`after at least ${REST_SECONDS} s of rest`, store);
  }

  async function restart(all: readonly Running[]): Promise<void> {
    for (const store of all) {
      const follower = await store.cluster.follower();
      let limited: typeof follower;
      try {
        limited = store.cluster.replace(follower, throttles.withCores(follower, CORES));
      } catch (error) {
        return table.omit("the restart with a CPU limit", error);
      }
      for (let round = 0; round < rounds; round++) {
        signal.throwIfAborted();
        await (round === 0 ? follower : limited).kill("SIGTERM");
        const startedAt = performance.now();
        limited.start();
        await limited.ready();
        note(`Restart of a follower with ${CORES} cores, s`, store, (performance.now() - startedAt) / 1_000);
      }
    }
  }

  try {
    if (parts.has("idle") || parts.has("light")) {
      await withClusters(stores, async (all) => {
        if (parts.has("idle")) await inParallel(all.length, (i) => idle(all[i] as Running));
        if (parts.has("light")) await inParallel(all.length, (i) => light(all[i] as Running));
      });
    }
    if (parts.has("burst")) for (let round = 0; round < rounds; round++) await withClusters(stores, burst);
    if (parts.has("restart")) await withClusters(stores, restart);
  } finally {
    console.log(
      `A cell with a range has the median of ${rounds} bursts, restarts or periods of ${seconds} s. The others are measured once.\n` +
        "Quorate returns memory after seconds of rest. Programs in Go or Java may return more after minutes.",
    );
    console.log(`\n${table.markdown()}`);
    throttles.remove();
    containers.remove();
  }
  return 0;
});
