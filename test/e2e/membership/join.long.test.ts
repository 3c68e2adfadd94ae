import { readdir, rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { hexId } from "../../../src/api/ids.ts";
import { vacatedUrl } from "../../../src/server/lifecycle/joining/join-handler.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { joinCluster, loseDisk, peerUrlOf, readiness } from "./join-cluster.ts";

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
  const { places, start, startThree, expectKey, list, voters, idOf } = await joinCluster();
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
  // A late proposal to vacate the former address has this effect.
  const id = hexId(await idOf("m3", a));
  const vacated = await run(quorate, [
    "member",
    "update",
    id,
    `--peer-urls=${vacatedUrl(id)}`,
    `--endpoints=${a.endpoint}`,
  ]);
  expect(vacated.code).toBe(0);
  await hasAddresses(a, moved);

  await Promise.all([a, b, moved].map((member) => member.kill()));
  const initialMembers = [`--join=${places.slice(2, 5).map(peerUrlOf)}`];
  const all = [start(4, initialMembers, "m1"), start(5, initialMembers, "m2"), start(3, initialMembers, "m3")] as const;
  await expectKey(...all);
  await hasAddresses(...all);

  await loseDisk(all[0]);
  const empty = start(1, initialMembers, "m1");
  await expectKey(empty);
  await hasAddresses(empty);
  expect(await voters(empty)).toBe("m1,m2,m3");
});

test("with --cluster-size, a member whose peer URL leads nowhere does not keep another one from stopping", async () => {
  const { cluster, places, startThree, expectKey } = await joinCluster();
  // With this flag, a member that never gets its turn outlasts the test.
  const [m1, m2, m3] = await startThree([...size(3), "--stop-wait=1h"]);
  // m3 stays connected through the streams that it opens itself.
  await m3.kill();
  const hidden = cluster.replace(m3, m3.variant([`--listen-peer-urls=${places.slice(3, 4).map(peerUrlOf)}`]));
  await cluster.start([hidden]);
  expect(await m1.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
  await expectKey(m2, hidden);
});
