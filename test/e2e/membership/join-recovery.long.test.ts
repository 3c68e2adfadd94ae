/** Members with --join keep the data of another cluster, of a backup, or of a survivor. */
import { writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { memberAt, type Place, quorate } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";
import { until } from "../../support/until.ts";
import { joinCluster, loseDisk, peerUrlOf, readiness, TIMING } from "./join-cluster.ts";

test.for(["etcd", LAST_RELEASE])("a cluster of %s switches to --join by a rolling restart", async (program) => {
  const { cluster, places, start, expectKey, voters } = await joinCluster();
  const three = places.slice(0, 3);
  const initial = three.map((place) => `${place.name}=${peerUrlOf(place)}`).join();
  const binary = program === "etcd" ? etcdBinary : releasedCommand(LAST_RELEASE);
  const former = three.map((place) => memberAt(cluster.directory, place, initial, TIMING, binary));
  for (const member of former) cluster.include(member);
  await cluster.start();
  await cluster.client().put("key", "value");
  for (const [place, member] of former.entries()) {
    await member.kill("SIGTERM");
    await expectKey(start(place + 1, ["--adopt-etcd"]));
    if (place === 0) await expectKey(start(4));
  }
  const last = cluster.member(cluster.members.length - 1);
  await loseDisk(last);
  last.start();
  await expectKey(last);
  expect(await voters(last)).toBe("m1,m2,m3,m4");
});

test("a backup is restored as a cluster of one that the others join, or with the files of the initial members", async () => {
  const { cluster, start, startThree, expectKey, voters } = await joinCluster();
  const [a, b, c] = await startThree();
  const file = `${cluster.directory}/backup.db`;
  expect(await run(quorate, ["snapshot", "save", file, `--endpoints=${a.endpoint}`])).toMatchObject({ code: 0 });
  await loseDisk(a, b, c);
  expect(
    await run(quorate, [
      "restore",
      file,
      `--data-dir=${a.dataDir}`,
      "--name=m1",
      `--initial-cluster=m1=${a.peerUrl}`,
      `--initial-advertise-peer-urls=${a.peerUrl}`,
    ]),
  ).toMatchObject({ code: 0 });
  const restored = [start(2), start(3), start(1)];
  await expectKey(...restored);
  expect(await voters(a)).toBe("m1,m2,m3");

  await loseDisk(...restored);
  for (const { flags, dataDir } of [a, b]) {
    await writeFile(`${dataDir}.yaml`, flags.map((flag) => flag.slice(2).replace("=", ": ")).join("\n"));
    expect(await run(quorate, ["restore", file, `--config-file=${dataDir}.yaml`])).toMatchObject({ code: 0 });
  }
  await expectKey(start(1), start(2), start(3));
  expect(await voters(b)).toBe("m1,m2,m3");
});

test("a single initial member grows, also by `member add`, and heals instead of bootstrapping again", async () => {
  const { cluster, places, start, expectKey, voters } = await joinCluster(1);
  const a = start(1);
  await cluster.ready();
  await cluster.client(a).put("key", "value");
  await cluster.client(a).unary(rpcs.ClusterMemberAdd, { peerURLs: [peerUrlOf(places[1] as Place)] });
  await expectKey(start(2), start(3));
  await loseDisk(a);
  await expectKey(start(1, ["--election-timeout=3000"]));
  expect(await voters(a)).toBe("m1,m2,m3");
});

test("a recovery leaves out members that do not answer only if their loss is confirmed", async () => {
  const { cluster, joinFlags, startThree, expectKey } = await joinCluster();
  const [a, b, c] = await startThree();
  await loseDisk(b, c);
  const force = (...flags: string[]) => run(quorate, ["force-new-cluster", ...joinFlags, ...flags]);
  await until("the refusal", async () => (await force()).stderr.endsWith(" --confirm-lost\n"));
  expect(await force("--confirm-lost", "--keep-revision")).toMatchObject({ code: 0 });
  await expectKey(a);
  expect((await cluster.client(a).range({ key: "key" })).header?.revision).toBe(2);
});

test("a recovery finds a survivor that is not an initial member", async () => {
  const { cluster, joinFlags, start, expectKey } = await joinCluster(1);
  const [a, b] = [start(1), start(2)];
  await cluster.ready();
  await cluster.client(a).put("key", "value");
  await loseDisk(a);
  const empty = start(1, ["--election-timeout=3000"]);
  await readiness(empty, /with data: m2/);
  expect((await run(quorate, ["force-new-cluster", ...joinFlags])).stdout).toContain("m2 leads");
  await expectKey(empty, b);
});
