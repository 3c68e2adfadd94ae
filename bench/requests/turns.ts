/** Lets the stores take turns in each row, and measures what their members spend. */

import { setTimeout as sleep } from "node:timers/promises";
import { Code } from "../../src/api/errors.ts";
import type { ApiClient, ServiceError } from "../../test/support/client.ts";
import { until } from "../../test/support/until.ts";
import { meanMemoryMiB, totalCpuUs } from "../peers/costs.ts";
import type { Running } from "../peers/stores.ts";
import { rounded } from "../peers/table.ts";
import { limitingCpuUs } from "./cores.ts";
import type { GoClients } from "./go-clients.ts";
import type { Figures, Results } from "./results.ts";
import type { Callers, Row } from "./rows.ts";

/** A cluster is idle if it uses at most one tick of CPU time in a period. */
const IDLE = { periodMs: 40, cpuUs: 10_000, maxPeriods: 25 };

/** Work that goes on after a turn, such as a compaction of files, must not slow down the turn of the other store. */
export async function untilIdle(store: Running): Promise<void> {
  for (let period = 0; period < IDLE.maxPeriods; period++) {
    const before = totalCpuUs(store);
    await sleep(IDLE.periodMs);
    if (totalCpuUs(store) - before <= IDLE.cpuUs) return;
  }
}

async function measure(store: Running, callers: Callers, seconds: number): Promise<Figures> {
  const [cpuBefore, limitingBefore] = [totalCpuUs(store), limitingCpuUs(store)];
  const { count, p99Ms, seconds: elapsed } = await callers.turn(seconds);
  const memoryMiB = meanMemoryMiB(store);
  await untilIdle(store);
  const limiting = limitingCpuUs(store).map((after, i) => after - (limitingBefore[i] ?? Number.NaN));
  return {
    rate: count / elapsed,
    p99Ms,
    cpuUs: (totalCpuUs(store) - cpuBefore) / count,
    busiestUs: Math.max(...limiting) / count,
    memoryMiB,
  };
}

/** Afterwards the members have their data, but no compiled code and no filled caches. */
export async function restart({ cluster }: Running): Promise<void> {
  await Promise.all(cluster.members.map((member) => member.kill("SIGTERM")));
  for (const member of cluster.members) member.start();
  // A cluster with users refuses this read, but only when it serves.
  const serves = (client: ApiClient) =>
    client.get("key").then(
      () => true,
      (error: ServiceError) => error.code === Code.InvalidArgument,
    );
  for (const client of cluster.clients) await until("a member serves again", () => serves(client));
}

export interface Plan {
  readonly stores: readonly Running[];
  readonly go: GoClients;
  readonly results: Results;
  readonly seconds: number;
  /** Each store runs the row this long before its first turn. */
  readonly warmUpSeconds: number;
  readonly turns: number;
  readonly signal: AbortSignal;
}

/** Returns a line about the result. A store gets no further turn in the row after a failure. */
export async function runRow(
  row: Row,
  { stores, go, results, seconds, warmUpSeconds, turns, signal }: Plan,
): Promise<string> {
  const opened = new Map<Running, Callers>();
  const failed = new Set<Running>();

  async function attempt(store: Running, step: () => Promise<unknown>): Promise<void> {
    try {
      await step();
    } catch (error) {
      signal.throwIfAborted();
      failed.add(store);
      results.fail(row, store, error);
    }
  }

  try {
    for (const store of stores) {
      await attempt(store, async () => {
        const callers = await row.open(store);
        opened.set(store, callers);
        // Without a warm-up, each caller still makes one call, which ends its preparation.
        await measure(store, callers, warmUpSeconds);
      });
    }
    for (let turn = 0; turn < turns; turn++) {
      for (const [store, callers] of opened) {
        signal.throwIfAborted();
        if (failed.has(store)) continue;
        await attempt(store, async () => results.add(row, store, await measure(store, callers, seconds)));
      }
    }
  } finally {
    for (const callers of opened.values()) await callers.end();
  }
  await Promise.all(stores.map((store) => attempt(store, () => go.prepare("reset", store, row.setting))));
  const rates = results.rates(row);
  const cells = stores.map((store, i) => `${store.title} ${failed.has(store) ? "failed" : rounded(rates[i] ?? 0)}`);
  return `${row.name}: ${cells.join(", ")}`;
}
