/** Everyday mistakes with disks and addresses, with real processes. */
import { cp, rename } from "node:fs/promises";
import { expect, test } from "vitest";
import type { MemberProcess, Place } from "../../support/cluster.ts";
import { until } from "../../support/until.ts";
import { joinCluster, loseDisk, peerUrlOf, readiness } from "../membership/join-cluster.ts";

const statesOf = ({ log }: MemberProcess) => [...log.matchAll(/"state":"(\w+)"/g)].map(([, name]) => name);

test("new members join without healing, and an initial member that is rolled back to the time before them heals", async () => {
  const { cluster, start, expectKey, voters } = await joinCluster(1);
  const alone = start(1);
  await readiness(alone, /^ok/);
  await alone.kill();
  await cp(alone.dataDir, `${alone.dataDir}.copy`, { recursive: true });
  const [initialMember, second, third] = [start(1), start(2), start(3)];
  await readiness(initialMember, /^ok/);
  await cluster.client(initialMember).put("key", "value");
  await expectKey(second, third);
  expect(statesOf(second).filter((state) => state !== "waiting")).toEqual(["joining", "serving"]);
  expect(second.log).not.toMatch(/heal(ing|ed) this member/);

  await loseDisk(initialMember);
  await rename(`${initialMember.dataDir}.copy`, initialMember.dataDir);
  const reverted = start(1);
  await expectKey(reverted);
  expect(reverted.log).toMatch(/was set back.*healing this member.*damaged-1/s);
  expect(await voters(reverted)).toBe("m1,m2,m3");
});

test("a new cluster at the address of a dead member does not join that member's cluster", async () => {
  const { places, start, startThree, voters } = await joinCluster();
  const [first, , third] = await startThree();
  await loseDisk(third);
  const staging = start(3, [`--join=${places.slice(2, 4).map(peerUrlOf)}`], "staging");
  await readiness(staging, /belongs to a cluster with another --join/);
  expect(await voters(first)).toBe("m1,m2,m3");
});

test("two members swap their addresses, and one of them then heals with its id", async () => {
  const { places, start, startThree, expectKey, list, idOf } = await joinCluster();
  const [first, ...others] = await startThree();
  const id = await idOf("m2", first);
  await Promise.all(others.map((member) => member.kill()));
  const [second, third] = [start(3, [], "m2"), start(2, [], "m3")];
  await expectKey(second, third);
  const listed = async () =>
    (await list(first))
      .toSorted((a, b) => a.name.localeCompare(b.name))
      .map(({ peerURLs }) => peerURLs)
      .join();
  await until(
    "the list follows",
    async () => (await listed()) === [0, 2, 1].map((n) => peerUrlOf(places[n] as Place)).join(),
  );
  await loseDisk(second);
  await expectKey(start(3, [], "m2"));
  expect(await idOf("m2", first)).toBe(id);
});

test("a member that gets its data back while it waits runs with that data", async () => {
  const { start, startThree, expectKey } = await joinCluster();
  const members = await startThree();
  const [{ dataDir }] = members;
  await Promise.all(members.map((member) => member.kill()));
  await rename(`${dataDir}/member`, `${dataDir}.away`);
  const first = start(1);
  await readiness(first, /waits to join/);
  await rename(`${dataDir}.away`, `${dataDir}/member`);
  await expectKey(first, start(2), start(3));
  expect(first.log).not.toContain("healing this member");
});
