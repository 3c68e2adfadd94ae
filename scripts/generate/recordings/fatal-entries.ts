/** Data directories whose logs end with an entry that 0.3.0 cannot apply. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rpcs } from "../../../proto/generated/services.ts";
import { copyLargeValues, LARGE_VALUE_BYTES, times } from "../../../test/e2e/recovery/large-values.ts";
import { run } from "../../../test/support/etcdctl.ts";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { enableAuth, PATIENCE, putOp, txnOp } from "../../../test/support/requests.ts";
import { until } from "../../../test/support/until.ts";
import { repeatedNoise } from "./repeated-noise.ts";
import { withCluster } from "./with-cluster.ts";

/** Records a member with authentication that a put to a lease with 150,000 keys crashes at each start. */
export function recordLargeLease(release: Release, directory: string): Promise<void> {
  const flags = ["--bcrypt-cost=4", `--data-dir=${directory}/m1`];
  return withCluster([1, flags, releasedCommand(release)], async (cluster) => {
    await cluster.start();
    const [member, client] = [cluster.member(0), cluster.client()];
    const { ID: lease } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
    for (let round = 0; round < 60; round++) {
      const success = times(50, (group) => txnOp(times(50, (at) => putOp(`${round}/${group}/${at}`, { lease }))));
      await client.unary(rpcs.KVTxn, { success }, PATIENCE);
    }
    await enableAuth(client);
    await client.login("root", "secret");
    const isApplied = await client.put("one", "more", { lease }).then(Boolean, () => false);
    if (isApplied) throw new Error(`${release} has applied the put`);
    await member.exited();
    const log = await member.failToStart();
    if (!log.includes("Maximum call stack size exceeded"))
      throw new Error(`${release} has ended in another way:\n${log}`);
  });
}

/** Records a member and its archive. The store lacks a transaction of the log that copies 180 MB. */
export function recordLargeTransaction(release: Release, directory: string): Promise<void> {
  const [program, archive] = [releasedCommand(release), `file://${directory}/archive`];
  mkdirSync(new URL(archive));
  return withCluster([1, [`--archive=${archive}`], program], async (cluster) => {
    await cluster.start();
    const client = cluster.client();
    // Each part of the archive is compressed by itself, so a longer period would make the tarball too large.
    const value = Buffer.alloc(LARGE_VALUE_BYTES, repeatedNoise()(24_001));
    const stopWithOldStore = await copyLargeValues(cluster, "state", value);
    const { hash } = await client.unary(rpcs.MaintenanceHashKV, {}, PATIENCE);
    await client.unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 }, PATIENCE);
    const { raftIndex } = await client.status();
    const isArchived = async () => /\b130\b/.test((await run(program, ["archive", "list", archive])).stdout);
    await until("the archive has the transaction", isArchived);
    await stopWithOldStore();
    renameSync(cluster.member(0).dataDir, join(directory, "m1"));
    writeFileSync(join(directory, "reported.json"), JSON.stringify({ hash, raftIndex }));
  });
}
