import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { run } from "../support/etcdctl.ts";
import { Load } from "../support/load.ts";
import { extractReleased } from "../support/released-version.ts";
import { BUILD_MS, type ContainerMember, createComposeCluster, until } from "./compose-cluster.ts";

test("the volumes of the last compose file without --join keep working", { timeout: 3 * BUILD_MS }, async () => {
  const cluster = await createComposeCluster();
  const released = mkdtempSync(join(tmpdir(), "quorate-released-"));
  onTestFinished(async () => {
    rmSync(released, { recursive: true });
    await cluster.compose("down", "--volumes");
    await cluster.destroy();
  });
  const docker = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await run("docker", words, {
      cwd: released,
      env: cluster.environment,
      timeoutMs: BUILD_MS,
    });
    expect(code, stderr).toBe(0);
  };
  extractReleased(released, "8fa6ea9");
  await docker("compose", "build");
  await docker("compose", "up", "--wait");
  const clients = cluster.members.map(({ client }) => client);
  const load = new Load(clients, 1, "released");
  await load.progress(100);

  // The old image would ignore ETCD_JOIN, and make each empty member a cluster of its own.
  const first = cluster.members[0] as ContainerMember;
  await first.recreate();
  await until("the old image is refused", async () => (await first.log()).includes("docker compose up --build"));

  await cluster.build();
  await cluster.compose("up", "--wait");
  await cluster.compose("rm", "--stop", "--force", first.name);
  await docker("volume", "rm", `${cluster.project}_data1`);
  await cluster.compose("up", "--wait");
  await first.caughtUp(cluster.members);
  await load.progress(100);
  await load.stop();
  for (const client of clients) expect(await load.lostAt(client)).toEqual([]);
});
