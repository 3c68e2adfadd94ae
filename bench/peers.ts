import { writeFile } from "node:fs/promises";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { runProgram, wholeNumber } from "../test/support/harness.ts";
import { machine } from "./machine.ts";
import { dataDisk, meanMemoryMiB, totalCpuUs, writtenBytes } from "./peers/costs.ts";
import { type Job, prepareLoad } from "./peers/load.ts";
import { chosenParts } from "./peers/parts.ts";
import { pictureOf } from "./peers/picture.ts";
import { type Running, storesOf, withClusters } from "./peers/stores.ts";
import { less, more, rounded, Table } from "./peers/table.ts";
import { Throttles } from "./peers/throttles.ts";

const USAGE = `usage: node --import tsx bench/peers.ts [options] [puts] [memory] [slow-disk]

Loads three members of each store with the store's Go client, in turns. Without a part, it runs all three, in about 7 minutes.
Needs Linux, Go and \`npm run build\`, and for ZooKeeper Java and Maven. Exits with 1 if a request fails.
  --stores NAME,...  of etcd, zookeeper, nats and quorate (all)
  --versus CHECKOUT  also measure another built checkout of Quorate
  --clients N,...    clients that put at the same time (500,64,1)
  --warm-up S        puts of the most clients before the turns (20)
  --seconds S        the length of a turn (3)
  --rounds N         turns of each store for each row (3)
  --picture FILE     draw the main rows as SVG`;

const REST_SECONDS = 10;
/** Before each turn, the store gets the same load for this long. The previous store finishes its flushes meanwhile. */
const LEAD_IN_SECONDS = 1.5;
const [SLOW_WRITES, SLOW_CLIENTS] = [100, 64];

const named = (clients: number): string => (clients === 1 ? "1 client" : `${clients} clients`);
const ROWS = {
  rate: (clients: number) => more(`${named(clients)}: puts a second`),
  p99: (clients: number) => less(`${named(clients)}: p99, ms`),
  cpu: (clients: number) => less(`${named(clients)}: CPU time of a put, µs`),
  bytes: (clients: number) => less(`${named(clients)}: bytes written for a put`),
  memory: less("Memory of a member at the end of the load, MiB"),
  rested: less(`Memory of a member after ${REST_SECONDS} s of rest, MiB`),
  slow: more(`Slow disk, ${named(SLOW_CLIENTS)}: puts a second`),
};

await runProgram(USAGE, async (signal) => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      stores: { type: "string", default: "etcd,zookeeper,nats,quorate" },
      versus: { type: "string" },
      clients: { type: "string", default: "500,64,1" },
      "warm-up": { type: "string", default: "20" },
      seconds: { type: "string", default: "3" },
      rounds: { type: "string", default: "3" },
      picture: { type: "string" },
    },
  });
  const parts = chosenParts(positionals, ["puts", "memory", "slow-disk"]);
  const [rounds, seconds] = [wholeNumber("rounds", values.rounds), wholeNumber("seconds", values.seconds)];
  const crowds = values.clients.split(",").map((text) => wholeNumber("clients", text));
  const warmUp = { clients: Math.max(...crowds), seconds: wholeNumber("warm-up", values["warm-up"]) };
  const stores = storesOf(values.stores.split(","), values.versus);
  const [load, table, throttles] = [await prepareLoad(signal), new Table(stores), new Throttles()];
  let exitCode = 0;

  async function turn(store: Running, job: Omit<Job, "seconds">) {
    await load(store, { ...job, seconds: LEAD_IN_SECONDS });
    const [bytes, cpuUs] = [writtenBytes(), totalCpuUs(store)];
    const done = await load(store, { ...job, seconds });
    return {
      ...done,
      store,
      cpuUs: (totalCpuUs(store) - cpuUs) / done.count,
      bytes: (writtenBytes() - bytes) / done.count,
    };
  }

  /** A store that fails gets no further turns of this job. */
  async function* turns(all: readonly Running[], about: string, job: Omit<Job, "seconds">) {
    const healthy = new Set(all);
    for (let round = 1; round <= rounds; round++) {
      for (const store of healthy) {
        try {
          const done = await turn(store, job);
          console.error(`${about}, round ${round}, ${store.title}: ${rounded(done.perSecond)} a second`);
          yield done;
        } catch (error) {
          signal.throwIfAborted();
          table.omit(`${store.title}, ${about}, from round ${round} on`, error);
          healthy.delete(store);
          exitCode = 1;
        }
      }
    }
  }

  async function warm(store: Running): Promise<void> {
    console.error(`warming up ${store.title}`);
    await load(store, warmUp);
    if (!parts.has("memory")) return;
    table.add(ROWS.memory, store, meanMemoryMiB(store));
    await sleep(1_000 * REST_SECONDS, undefined, { signal });
    table.add(ROWS.rested, store, meanMemoryMiB(store));
  }

  async function puts(all: readonly Running[], clients: number): Promise<void> {
    for await (const { store, perSecond, p99Ms, cpuUs, bytes } of turns(all, named(clients), { clients })) {
      table.add(ROWS.rate(clients), store, perSecond);
      table.add(ROWS.p99(clients), store, p99Ms);
      table.add(ROWS.cpu(clients), store, cpuUs);
      if (dataDisk() === undefined) table.omit("bytes written", "the data is not on a block device");
      else table.add(ROWS.bytes(clients), store, bytes);
    }
  }

  async function slowDisk(all: readonly Running[]): Promise<void> {
    try {
      for (const member of all.flatMap(({ cluster }) => cluster.members)) throttles.limitWrites(member, SLOW_WRITES);
    } catch (error) {
      return table.omit("the slow disk", error);
    }
    for await (const { store, perSecond } of turns(all, "slow disk", { clients: SLOW_CLIENTS }))
      table.add(ROWS.slow, store, perSecond);
  }

  try {
    await withClusters(stores, async (all) => {
      for (const store of all) await warm(store);
      if (parts.has("puts")) for (const clients of crowds) await puts(all, clients);
      if (parts.has("slow-disk")) await slowDisk(all);
    });
  } finally {
    const { cpu, cores, node } = machine();
    console.log(`${cpu}, ${cores} cores, Node ${node}.`);
    console.log(
      `Each store is warmed up for ${warmUp.seconds} s by ${named(warmUp.clients)}. The memory is read once, after that load.`,
    );
    console.log(`Other cells have the median and the range of ${rounds} turns of ${seconds} s.\n\n${table.markdown()}`);
    throttles.remove();
  }
  const drawn = [
    ...crowds.map(ROWS.rate),
    ROWS.slow,
    ROWS.cpu(warmUp.clients),
    ROWS.bytes(warmUp.clients),
    ROWS.memory,
    ROWS.rested,
  ];
  if (values.picture !== undefined) {
    await writeFile(values.picture, pictureOf("Synced puts of each store", table, drawn));
    console.log(`\n![Puts, CPU time, bytes written and memory of each store](${basename(values.picture)})`);
  }
  return exitCode;
});
