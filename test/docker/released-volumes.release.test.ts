import { expect, onTestFinished, test } from "vitest";
import { run } from "../support/etcdctl.ts";
import { directoryForTest } from "../support/fixtures.ts";
import { Load } from "../support/load.ts";
import { extractRecording } from "../support/released-data.ts";
import { BUILD_MS, type ContainerMember, createComposeCluster } from "./compose-cluster.ts";

test("the volumes of the last compose file without --join keep working", { timeout: 3 * BUILD_MS }, async () => {
  const cluster = await createComposeCluster();
  onTestFinished(async () => {
    await cluster.compose("down", "--volumes");
    await cluster.destroy();
  });
  const recording = extractRecording("8fa6ea9", "volumes", directoryForTest());
  await cluster.build();
  for (const { name } of cluster.members) {
    const options = [
      "--rm",
      "--no-deps",
      "-T",
      "--user=0",
      `--volume=${recording}/${name}:/recorded:ro`,
      "--entrypoint=sh",
    ];
    await cluster.compose("run", ...options, name, "-ec", "cp -a /recorded/. /data; chown -R 1000:1000 /data");
  }
  await cluster.compose("up", "--wait");
  const clients = cluster.members.map(({ client }) => client);
  const load = new Load(clients, 1, "load");
  await load.progress(100);

  const first = cluster.members[0] as ContainerMember;
  await cluster.compose("rm", "--stop", "--force", first.name);
  expect(await run("docker", ["volume", "rm", `${cluster.project}_data1`])).toMatchObject({ code: 0 });
  await cluster.compose("up", "--wait");
  await first.caughtUp(cluster.members);
  await load.progress(100);
  await load.stop();
  for (const client of clients) {
    expect(await load.lostAt(client)).toEqual([]);
    for (let i = 1; i <= 100; i++) expect(await client.text(`released/${i}`)).toBe(`${i}`);
  }
});
