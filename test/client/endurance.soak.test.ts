import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { connect, type Lease } from "../../src/client/exports.ts";
import type { Cluster } from "../support/cluster.ts";
import { collectGarbage } from "../support/garbage.ts";
import { ownCluster } from "./clusters.ts";

/** CONTRIBUTING.md describes both variables. */
const MINUTES = Number(process.env["ENDURANCE_MINUTES"] || 0.5);
const CALLS = Number(process.env["ENDURANCE_CALLS"] || 50_000);
const LEADER_CHANGES = 10;
const READERS = 50;
const WRITERS = 5;
const WATCHES = 3;
const LEASES = 20;
const LEASE_SECONDS = 15;
/** The heap after the first tenth of the calls is the measure for the end. */
const FIRST_PART = 0.1;
/** The default run finds a leak of 100 bytes per call. */
const GROWTH_BYTES = (CALLS <= 50_000 ? 4 : 8) << 20;

async function heapBytes(): Promise<number> {
  await collectGarbage();
  return process.memoryUsage().heapUsed;
}

/** Compares what a watch returns with what writers were told. Remembers only what one of them has not seen yet. */
class Ledger {
  /** Acknowledged, not yet returned by the watch. */
  readonly missing = new Set<number>();
  readonly #early = new Set<number>();
  #last = 0;

  acknowledged(revision: number): void {
    if (!this.#early.delete(revision)) this.missing.add(revision);
  }

  returned(revision: number): void {
    expect(revision, "a change came twice or out of order").toBeGreaterThan(this.#last);
    this.#last = revision;
    if (!this.missing.delete(revision)) this.#early.add(revision);
  }
}

async function changeLeaders(cluster: Cluster, until: number): Promise<void> {
  const every = (until - performance.now()) / (LEADER_CHANGES + 1);
  for (let change = 0; change < LEADER_CHANGES; change++) {
    // The time of a restart counts towards the pause.
    await delay(Math.max(0, until - (LEADER_CHANGES - change) * every - performance.now()));
    const leader = await cluster.leader(60_000);
    await leader.kill(change % 2 === 0 ? "SIGKILL" : "SIGTERM");
    leader.start();
    await cluster.ready();
    console.log(`leader ${change + 1} of ${LEADER_CHANGES} was ended`);
  }
  await delay(Math.max(0, until - performance.now()));
}

test(
  `${MINUTES} minutes with ${LEADER_CHANGES} leader changes and ${CALLS} calls`,
  async () => {
    const cluster = await ownCluster(3);
    await using db = connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    const until = performance.now() + MINUTES * 60_000;
    let isOver = false;
    const ledgers = Array.from({ length: WATCHES }, () => new Ledger());
    const watches = await Promise.all(ledgers.map(() => db.watch({ prefix: "written/" })));
    const reading = watches.map(async (watch, i) => {
      for await (const { key, modRevision } of watch) {
        if (key === "written/end") return;
        ledgers[i]?.returned(modRevision);
      }
    });
    const writing = Array.from({ length: WRITERS }, async (_, i) => {
      while (!isOver) {
        const { revision } = await db.put(`written/${i}`, "value", { repeat: true });
        for (const ledger of ledgers) ledger.acknowledged(revision);
        await delay(20);
      }
    });
    const leases: Lease[] = [];
    for (let i = 0; i < LEASES; i++) {
      const lease = await db.lease({ ttlSeconds: LEASE_SECONDS });
      await db.put(`leased/${i}`, "value", { lease: lease.id });
      leases.push(lease);
    }

    let calls = 0;
    let heapBefore = 0;
    const startedAt = performance.now();
    const calling = Array.from({ length: READERS }, async () => {
      while (calls < CALLS) {
        // The calls are spread over the whole time.
        const due = (CALLS * (performance.now() - startedAt)) / (until - startedAt);
        if (calls > due) await delay(10);
        if (++calls === Math.ceil(CALLS * FIRST_PART)) heapBefore = await heapBytes();
        await db.get("leased/1");
      }
    });
    await changeLeaders(cluster, until);
    await Promise.all(calling);
    const growth = (await heapBytes()) - heapBefore;
    isOver = true;
    await Promise.all(writing);
    await db.put("written/end", "");
    await Promise.all(reading);

    console.log(`the heap grew by ${(growth / 2 ** 20).toFixed(1)} MiB in ${calls} calls`);
    expect(ledgers.map(({ missing }) => [...missing])).toEqual(ledgers.map(() => []));
    expect(leases.filter(({ signal }) => signal.aborted)).toEqual([]);
    expect(await db.count({ prefix: "leased/" })).toBe(LEASES);
    expect(growth).toBeLessThan(GROWTH_BYTES);
  },
  (MINUTES + 60) * 60_000,
);
