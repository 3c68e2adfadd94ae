import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { expect } from "vitest";
import type { ServiceError } from "./client.ts";
import type { Cluster } from "./cluster.ts";
import type { Writers } from "./load.ts";

/** A slow member can need a snapshot at any time. It ends its connections then, and a client library sends again. */
export async function reconnecting<T>(call: () => Promise<T>): Promise<T> {
  const deadline = Date.now() + 60_000;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if ((error as ServiceError).code !== status.UNAVAILABLE || Date.now() > deadline) throw error;
      await sleep(20);
    }
  }
}

/** Checks that the writers had no unexpected error, and that every member has every acknowledged put. */
export async function expectAcknowledged(cluster: Cluster, load: Writers): Promise<void> {
  expect(load.problems).toEqual([]);
  expect(load.acknowledged.length).toBeGreaterThanOrEqual(100);
  for (const member of cluster.members) {
    expect(await reconnecting(() => load.lostAt(cluster.client(member))), member.name).toEqual([]);
  }
}

/** Checks that all members have the same keys, values and history. */
export async function expectSameKeys(cluster: Cluster): Promise<void> {
  const { header } = await reconnecting(() => cluster.client().put("agreement", "now"));
  const hashes = await Promise.all(
    cluster.members.map((member) =>
      reconnecting(async () => {
        await cluster.client(member).get("agreement");
        return (await cluster.client(member).hashKv(header?.revision ?? 0)).hash;
      }),
    ),
  );
  expect(new Set(hashes).size).toBe(1);
}
