import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { rpcs } from "../../proto/generated/services.ts";
import { startCluster } from "../../test/support/cluster.ts";
import { ALL_KEYS, compactAll } from "../../test/support/requests.ts";
import { until } from "../../test/support/until.ts";
import { durationMs, type Figures, inMs } from "./figure.ts";

/** The limit is shorter than the grace period of running calls. */
export async function* shutdown(): Figures {
  const cluster = await startCluster(1, ["--compaction-batch-limit=1", "--compaction-sleep-interval=1h"]);
  try {
    const [member, client] = [cluster.member(0), cluster.client()];
    for (let i = 0; i < 5; i++) await client.put("k", String(i));
    const compaction = Promise.allSettled([compactAll(client)]);
    await until("the compaction has begun", async () => (await client.hashKv()).compactRevision > 0);
    await once(connect(member.clientPort, "127.0.0.1"), "connect");
    yield inMs("with a compaction and an idle connection", await durationMs(() => member.kill("SIGTERM")), 4_000);
    await compaction;
  } finally {
    await cluster.destroy();
  }
}

export async function* defragment(): Figures {
  const cluster = await startCluster(3);
  try {
    const client = cluster.client();
    for (let n = 0; n < 320; n++) await client.put(`fill/${n}`, "", { value: randomBytes(100_000) });
    await client.unary(rpcs.KVDeleteRange, ALL_KEYS);
    await compactAll(client);
    let isDone = false;
    const calls = [1, 2, 3].map(() => client.unary(rpcs.MaintenanceDefragment, {}, { timeoutMs: 30_000 }));
    const durations: number[] = [];
    const repeat = async (call: () => unknown): Promise<void> => {
      while (!isDone) durations.push(await durationMs(call));
    };
    await Promise.all([
      Promise.all(calls).finally(() => (isDone = true)),
      repeat(() => client.put("a", "1")),
      repeat(() => client.get("a")),
    ]);
    yield inMs("slowest put or read meanwhile", Math.max(...durations), 1_000);
  } finally {
    await cluster.destroy();
  }
}
