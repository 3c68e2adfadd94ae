/** The leader's CPU time for a put, with replicas and with watchers on them. The rate is fixed and low, so puts seldom share a sync. */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { WatchCreateRequest, type WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { inParallel } from "../../test/support/harness.ts";
import { SITE_A, Sites } from "../../test/support/sites/sites.ts";
import { until } from "../../test/support/until.ts";
import { median } from "../judge.ts";

const PUTS_PER_SECOND = 100;
/** A turn writes each key once, so each watcher gets one event. */
const KEYS = 250;
const WATCHERS = 10_000;
const VALUE = "v".repeat(256);
const WARM_UP = { writers: 4, puts: 750 };
const MAX_RATIO = 1.1;

/** The replicas are at the site of the voters, because relays would compete with them for the cores. */
const replicaNames = (count: number): string[] => Array.from({ length: count }, (_, i) => `a${i + 4}`);

/** Of all threads. /proc/PID/stat counts in steps of 10 ms, which is too coarse for a turn. */
function cpuNanoseconds(pid: number): number {
  const ofThread = (id: string) => Number.parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, "utf8"), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, id) => sum + ofThread(id), 0);
}

/** Returns the microseconds for a put. */
async function turn({ cluster }: Sites): Promise<number> {
  const leader = await cluster.leader();
  const before = cpuNanoseconds(leader.pid);
  await inParallel(KEYS, async (key) => {
    await sleep((1_000 * key) / PUTS_PER_SECOND);
    await cluster.client(leader).put(`key/${key}`, VALUE);
  });
  const used = cpuNanoseconds(leader.pid) - before;
  if ((await cluster.leader()) !== leader) throw new Error("the leader has changed");
  return used / 1_000 / KEYS;
}

async function turnWithWatchers(sites: Sites): Promise<number> {
  const replicas = sites.cluster.clients.slice(SITE_A.length);
  const streams = replicas.flatMap((client) => Array.from({ length: 5 }, () => client.watch()));
  let [created, events] = [0, 0];
  let failure: Error | undefined;
  const untilAll = (what: string, count: () => number) =>
    until(what, () => {
      if (failure) throw failure;
      return count() === WATCHERS;
    });
  for (const stream of streams) {
    stream.on("error", (error) => (failure = error));
    stream.on("data", (response: WatchResponse) => {
      if (response.created && !response.canceled) created++;
      events += response.events.length;
    });
    for (let i = 0; i < WATCHERS / streams.length; i++) {
      const value = WatchCreateRequest.create({ key: `key/${i % KEYS}` });
      stream.write({ requestUnion: { kind: "createRequest", value } });
    }
  }
  await untilAll("all watchers exist", () => created);
  const cost = await turn(sites);
  await untilAll("an event for each watcher", () => events);
  for (const stream of streams) stream.cancel();
  return cost;
}

async function startWarm(sites: Sites, replicas: number): Promise<void> {
  await sites.start({ voters: SITE_A, replicas: replicaNames(replicas) });
  const client = sites.cluster.client(await sites.cluster.leader());
  await inParallel(WARM_UP.writers, async () => {
    for (let i = 0; i < WARM_UP.puts; i++) await client.put(`key/${i % KEYS}`, VALUE);
  });
}

export async function leaderCost(rounds: number, interrupted: AbortSignal): Promise<boolean> {
  const [none, two, eight] = [new Sites(), new Sites(), new Sites()];
  const variant = (cells: string, measure: () => Promise<number>) => ({ cells, measure, costs: [] as number[] });
  const plain = variant("2 | 0", () => turn(two));
  const watched = variant(`2 | ${WATCHERS}`, () => turnWithWatchers(two));
  const variants = [variant("0 | 0", () => turn(none)), plain, watched, variant("8 | 0", () => turn(eight))];
  try {
    await startWarm(none, 0);
    await startWarm(two, 2);
    await startWarm(eight, 8);
    for (let round = 0; round < rounds; round++) {
      interrupted.throwIfAborted();
      for (const { measure, costs } of round % 2 === 0 ? variants : variants.toReversed()) costs.push(await measure());
    }
  } finally {
    await Promise.all([none, two, eight].map((sites) => sites.destroy()));
  }
  console.log(`The leader's CPU time for a put in µs, with three voters and ${PUTS_PER_SECOND} puts a second:\n`);
  console.log(`| Replicas | Watchers on them | Median of ${rounds} | Lowest | Highest |\n|${"---|".repeat(5)}`);
  for (const { cells, costs } of variants) {
    const figures = [median(costs), Math.min(...costs), Math.max(...costs)];
    console.log(`| ${cells} | ${figures.map((figure) => figure?.toFixed(0)).join(" | ")} |`);
  }
  const ratio = median(watched.costs.map((cost, round) => cost / (plain.costs[round] as number))) ?? Number.NaN;
  console.log(
    `\nWith the watchers, the leader needs ${ratio.toFixed(2)} times as much (the median of neighbouring turns).`,
  );
  return ratio <= MAX_RATIO;
}
