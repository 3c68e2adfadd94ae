import { readdir, rm, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { memberAt, type Place, quorate } from "../support/cluster.ts";
import { etcdBinary, run } from "../support/etcdctl.ts";
import { LAST_RELEASE, releasedCommand } from "../support/released-version.ts";
import { until } from "../support/until.ts";
import { joinCluster, loseDisk, peerUrlOf, readiness, TIMING } from "./join-cluster.ts";

const size = (count: number) => [`--cluster-size=${count}`];

test("5 to 3 to 5 to 1, with members that are told to stop together, as in a StatefulSet", async () => {
  const { cluster, start, startThree, expectKey, voters } = await joinCluster();
  const [a, b, c] = await startThree(size(5));
  const [d, e] = [start(4, size(5)), start(5, size(5))];
  await expectKey(d, e);
  const sixth = start(6, size(5));
  await readiness(sixth, /--cluster-size is 5/);
  await sixth.kill();

  for (const member of [e, d, c]) member.signal("SIGTERM");
  await Promise.all([c.exited(), d.exited()]);
  await cluster.client(a).put("while two are down", "");
  const smaller = start(3, size(3));
  await Promise.all([smaller.ready(), e.exited()]);
  expect(await voters(a)).toBe("m1,m2,m3");

  // A damaged store must not keep a removed member from joining.
  await rm(`${d.dataDir}/member/state`, { recursive: true });
  d.start();
  e.start();
  await expectKey(d, e);
  expect(await voters(a)).toBe("m1,m2,m3,m4,m5");
  for (const { dataDir } of [d, e]) expect(await readdir(dataDir)).toContain("removed-1");

  const all = [e, d, smaller, b, a];
  for (const member of all) member.signal("SIGTERM");
  await a.exited();
  const last = start(1, [...size(1), `--join=${a.peerUrl}`]);
  await Promise.all(all.map((member) => member.exited()));
  await expectKey(last);
  expect(await voters(last)).toBe("m1");
});

test("--stop-wait keeps a member for the majority, but not when all members stop", async () => {
  const { cluster, startThree, expectKey } = await joinCluster();
  const [a, b, c] = await startThree([...size(3), "--stop-wait=1h"]);
  await a.kill();
  c.signal("SIGTERM");
  await c.logged("waiting until the others can do without this member");
  // The default wait is 20 s.
  expect(await Promise.race([c.exited(), sleep(25_000, "runs")])).toBe("runs");
  await cluster.client(b).put("while one is down and one stops", "");
  a.start();
  await c.exited();
  await expectKey(a, b);

  for (const member of [a, b]) member.signal("SIGTERM");
  await Promise.all([a.exited(), b.exited()]);
}, 180_000);

test("members tell the cluster their new addresses: one, all at once, and one without its data", async () => {
  const { places, start, startThree, expectKey, list, voters } = await joinCluster();
  const [a, b, c] = await startThree();
  const hasAddresses = (...members: (typeof a)[]) =>
    until("the new addresses", async () => {
      const listed = await list(members[0] as typeof a);
      return members.every(({ name, peerUrl }) =>
        listed.some((each) => each.name === name && `${each.peerURLs}` === peerUrl),
      );
    });
  await c.kill();
  const moved = start(6, [], "m3");
  await hasAddresses(a, moved);

  await Promise.all([a, b, moved].map((member) => member.kill()));
  const founders = [`--join=${places.slice(2, 5).map(peerUrlOf)}`];
  const all = [start(4, founders, "m1"), start(5, founders, "m2"), start(3, founders, "m3")] as const;
  await expectKey(...all);
  await hasAddresses(...all);

  await loseDisk(all[0]);
  const empty = start(1, founders, "m1");
  await expectKey(empty);
  await hasAddresses(empty);
  expect(await voters(empty)).toBe("m1,m2,m3");
});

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

test("a backup is restored as a cluster of one that the others join, or with the files of the founders", async () => {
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

test("a single founder grows, also by `member add`, and heals instead of founding again", async () => {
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
  const { joinFlags, startThree, expectKey } = await joinCluster();
  const [a, b, c] = await startThree();
  await loseDisk(b, c);
  const force = (...flags: string[]) => run(quorate, ["force-new-cluster", ...joinFlags, ...flags]);
  await until("the refusal", async () => (await force()).stderr.includes("add --confirm-lost"));
  expect(await force("--confirm-lost")).toMatchObject({ code: 0 });
  await expectKey(a);
});

test("a recovery finds a survivor that is not a founder", async () => {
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

test("with --cluster-size, a member whose peer URL leads nowhere does not keep another one from stopping", async () => {
  const { cluster, places, startThree, expectKey } = await joinCluster();
  const [m1, m2, m3] = await startThree(size(3));
  // m3 stays connected through the streams that it opens itself.
  await m3.kill();
  const hidden = cluster.replace(m3, m3.variant([`--listen-peer-urls=${places.slice(3, 4).map(peerUrlOf)}`]));
  await cluster.start([hidden]);
  const toldAt = performance.now();
  expect(await m1.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
  // A member that never gets its turn stops after exactly this timeout.
  expect(performance.now() - toldAt).toBeLessThan(20_000);
  await expectKey(m2, hidden);
});
