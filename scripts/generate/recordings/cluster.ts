import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../../test/support/client.ts";
import type { Cluster, Place } from "../../../test/support/cluster.ts";
import { metricsOf } from "../../../test/support/metrics.ts";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { until } from "../../../test/support/until.ts";
import { withCluster } from "./with-cluster.ts";

const LEASE = 7n;
const COMPACTED = 56;

/** Leaves 44 keys at revision 77. The values fill a segment that is large enough for an index file. */
async function write(client: ApiClient): Promise<void> {
  const value = randomBytes(1_500).toString("base64").repeat(16);
  await client.unary(rpcs.AuthRoleAdd, { name: "ops" });
  const perm = { permType: 2, key: "/app/", rangeEnd: "/app0" };
  await client.unary(rpcs.AuthRoleGrantPermission, { name: "ops", perm });
  await client.unary(rpcs.AuthUserAdd, { name: "ann", password: "ann" });
  await client.unary(rpcs.AuthUserGrantRole, { user: "ann", role: "ops" });
  await client.unary(rpcs.LeaseLeaseGrant, { ID: LEASE, TTL: 86_400 });
  for (let i = 1; i <= 54; i++) await client.put(`/app/${i}`, `${i} ${value}`);
  await client.put("leased", "x", { lease: LEASE });
  await client.unary(rpcs.KVCompact, { revision: COMPACTED, physical: true });
  for (let i = 21; i <= 40; i++) await client.put(`/app/${i}`, `changed ${i}`);
  await client.unary(rpcs.KVDeleteRange, { key: "/app/1", rangeEnd: "/app/2" });
}

async function record(release: string, program: string, cluster: Cluster, target: string): Promise<void> {
  const { directory } = cluster;
  const run = (...words: string[]): string => execFileSync(program, words, { encoding: "utf8", cwd: directory });
  mkdirSync(join(directory, "archive"));
  await cluster.start();
  await write(cluster.client());
  const lag = async () => (await metricsOf(await cluster.leader())).get("quorate_archive_lag_seconds")?.[0]?.value;
  await until("the archive has all writes", async () => (await lag()) === 0);
  // A stop flushes the store, and the scrub after the start writes the index file.
  await cluster.restart([cluster.member(0)], "SIGTERM");
  await until("an index file", () => readdirSync(join(directory, "r1/member/state")).some((it) => /\.idx$/.test(it)));
  const { hash } = await cluster.client().hashKv();
  await Promise.all(cluster.members.map((member) => member.kill("SIGKILL")));

  const [{ history, state }] = JSON.parse(run("inspect", "--json", "r1")).members;
  for (const name of ["archive", "audit1.log", "audit2.log", "audit3.log", "r1"]) {
    cpSync(join(directory, name), join(target, name), { recursive: true });
  }
  console.log({ release, hash, history: history.id, appliedIndex: state.appliedIndex, lease: LEASE });
  console.log(readdirSync(join(directory, "archive", ".archive")).find((name) => name.startsWith("id-")));
}

/** Records a killed member of three, with archive and audit logs. Prints the row for test/e2e/upgrade/released-files.ci.test.ts. */
export function recordCluster(release: Release, target: string): Promise<void> {
  const program = releasedCommand(release);
  const flags = (place: Place, all: readonly Place[], directory: string) => [
    `--name=r${all.indexOf(place) + 1}`,
    `--data-dir=${directory}/r${all.indexOf(place) + 1}`,
    `--initial-cluster=${all.map(({ peer }, i) => `r${i + 1}=http://127.0.0.1:${peer}`)}`,
    `--audit-log=${directory}/audit${all.indexOf(place) + 1}.log`,
    `--archive=file://${directory}/archive`,
    "--wal-segment-bytes=1000000",
  ];
  return withCluster([3, flags, program], (cluster) => record(release, program, cluster, target));
}
