import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { expectAcknowledged, expectSameKeys, reconnecting } from "../../support/agreement.ts";
import { type MemberProcess, quorate } from "../../support/cluster.ts";
import { RetriedLoad } from "../../support/load.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";
import { joinCluster, loseDisk } from "../membership/join-cluster.ts";

const HEALS = "healing this member";

test("a cluster of the last release with --join upgrades under load, heals and grows while it is mixed, and goes back", {
  timeout: 900_000,
}, async () => {
  const released = releasedCommand(LAST_RELEASE);
  const { cluster, start, voters, idOf } = await joinCluster();
  const named = (name: string) => cluster.members.find((member) => member.name === name) as MemberProcess;
  await cluster.ready([1, 2, 3].map((number) => start(number, [], `m${number}`, released)));
  const load = new RetriedLoad(cluster, 3, "load");
  await load.progress(100);

  const expectWhole = async (): Promise<void> => {
    await load.progress(20);
    await expectAcknowledged(cluster, load);
    await expectSameKeys(cluster);
    const names = cluster.members.map(({ name }) => name).sort();
    expect(await voters(cluster.member(0))).toBe(names.join());
    for (const { log } of cluster.members)
      expect(log).not.toMatch(/contradicts the log|withdraws|was set back|is too old/);
  };
  const switchTo = async (program: string, ...names: string[]): Promise<void> => {
    for (const former of names.map(named)) {
      expect(await former.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
      await cluster.start([cluster.replace(former, former.variant([], program))]);
      await expectWhole();
      expect(named(former.name).log).not.toContain(HEALS);
    }
  };
  const heal = async (name: string): Promise<void> => {
    const member = named(name);
    const id = await idOf(name, member);
    await loseDisk(member);
    await cluster.start([member]);
    await expectWhole();
    expect(member.log).toContain(HEALS);
    expect(await idOf(name, member)).toBe(id);
  };
  /** A new member asks the leader for its record. */
  const grow = async (number: number, program: string, through: string): Promise<void> => {
    const targetID = await idOf(through, named(through));
    await reconnecting(async () =>
      cluster.client(await cluster.leader()).unary(rpcs.MaintenanceMoveLeader, { targetID }),
    );
    await cluster.ready([start(number, [], `m${number}`, program)]);
    await expectWhole();
  };

  await expectWhole();
  // Each member that heals is the only one of its version, so its data comes from the other version.
  await switchTo(quorate, "m1");
  await heal("m1");
  await grow(4, quorate, "m2");
  expect(named("m4").log).not.toContain(HEALS);
  await switchTo(quorate, "m2");
  await heal("m3");
  await grow(5, released, "m1");
  await switchTo(quorate, "m3", "m5");
  await switchTo(released, "m1", "m2", "m3", "m4", "m5");
  await load.stop();
  await expectAcknowledged(cluster, load);
});
