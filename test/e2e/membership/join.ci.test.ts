import { cp, readdir, writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { joinCluster, loseDisk, readiness } from "./join-cluster.ts";

test("initial members wait for each other; a lost disk heals; two lost disks need one command", async () => {
  const { cluster, places, joinFlags, start, expectKey, voters, idOf } = await joinCluster();
  const [a, b] = [start(1), start(2)];
  const absent = new RegExp(`${places[2]?.peer} does not answer`);
  await readiness(a, absent);
  await a.logged("cannot join yet");
  expect((await fetch(`http://${a.endpoint}/livez`)).status).toBe(200);
  const doctor = async (endpoint: string) =>
    (await run(quorate, ["doctor", `--endpoints=${endpoint}`])).stdout.replace(/\s+/g, " ");
  expect(await doctor(a.endpoint)).toMatch(absent);
  expect(await readdir(cluster.directory)).toEqual(["token"]);

  const c = start(3);
  await cluster.ready();
  await cluster.client(a).put("key", "value");
  const id = await idOf("m2", a);
  await loseDisk(b);
  b.start();
  await expectKey(b);
  expect(await idOf("m2", a)).toBe(id);
  const force = () => run(quorate, ["force-new-cluster", ...joinFlags]);
  expect((await force()).stderr).toContain("the majority is not lost");

  await expectKey(c);
  await Promise.all([loseDisk(a, b), c.kill()]);
  a.start();
  b.start();
  await readiness(a, absent);
  c.start();
  for (const member of [a, b]) await readiness(member, /with data: m3; without: m1, m2.*quorate force-new-cluster/);
  expect(await doctor(c.endpoint)).toContain("quorate force-new-cluster");
  expect((await force()).stdout).toContain("m3 leads");
  await expectKey(a, b, c);
  expect(await voters(a)).toBe("m1,m2,m3");
});

test("only a process with the token and a name of its own joins, and a removed member stays out", async () => {
  const { cluster, start, startThree, expectKey, voters, idOf } = await joinCluster();
  const [a, b] = await startThree();
  await writeFile(`${cluster.directory}/other`, "the-token-of-another-cluster");
  const stranger = start(4, [`--join-token-file=${cluster.directory}/other`]);
  await readiness(stranger, /has another --join-token-file/);
  await stranger.kill();

  await b.kill("SIGTERM");
  await cp(b.dataDir, `${cluster.directory}/m6`, { recursive: true });
  await cluster.start([b]);
  for (const twin of [start(5, ["--name=m2"]), start(6, ["--name=m2"])]) {
    expect(await twin.exited()).toMatchObject({ code: 1 });
    expect(twin.log).toContain("the member m2 already runs");
  }

  const d = start(4);
  await expectKey(d);
  expect(await voters(a)).toBe("m1,m2,m3,m4");
  const ID = await idOf("m4", a);
  await until("the removal", () =>
    cluster
      .client(a)
      .unary(rpcs.ClusterMemberRemove, { ID })
      .then(Boolean, () => false),
  );
  await readiness(d, /was removed from the cluster/);
  expect(await d.kill("SIGTERM")).toMatchObject({ signal: "SIGTERM" });
  d.start();
  await readiness(d, /was removed from the cluster/);
  expect(await readdir(d.dataDir)).toEqual(["member"]);
  await d.kill();
  await expectKey(start(4, ["--cluster-size=4"]));
  expect(await readdir(d.dataDir)).toEqual(["member", "removed-1"]);
  expect(await idOf("m4", a)).not.toBe(ID);
});
