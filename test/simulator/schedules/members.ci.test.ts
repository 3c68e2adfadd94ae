/** Schedules in which a mistake would lose writes, or let a second timeline serve. */
import { expect, test, vi } from "vitest";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { TIMELINE_FILE } from "../../../src/server/datadir/timeline/timeline-file.ts";
import type { Membership } from "../../../src/server/member/cluster/membership.ts";
import { configOf } from "../../server/member/lone-member.ts";
import { type Host, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { expectRefusal, expectToYield, TWIN_HOST } from "../joining/episodes.ts";
import { Pod } from "../joining/fleet.ts";
import { Process } from "../joining/process.ts";
import { type Stage, until } from "../joining/stage.ts";
import { joining, restartEmpty, startAll, tryPut } from "./steps.ts";

const BOOTSTRAPS = "all initial members are empty";

test("no write is acknowledged while the disks of both followers hang", () =>
  play([INITIAL_MEMBERS], async (hosts, { sleep }) => {
    const [leader, ...followers] = await startAll(hosts);
    for (const { pod } of followers) pod.diskState.stalledUntil = Infinity;
    expect(await Promise.race([tryPut(leader, "key"), sleep(1_000)])).not.toBe("acknowledged");
  }));

test("a member does not heal from a donor that lacks a write which it has acknowledged", () =>
  play(
    [INITIAL_MEMBERS, "--heal", "--heartbeat-interval=1000", "--election-timeout=10000"],
    async (hosts, { network, sleep }) => {
      const [leader, healing, behind] = await startAll(hosts);
      network.cut(leader.number, behind.number);
      await leader.put("key", 1);
      // The donor gets no sign of this, and still has a leader for an election timeout.
      leader.links("cut");
      restartEmpty(healing);
      await sleep(60_000);
      network.mend(leader.number, behind.number);
      leader.links("mend");
      await healing.serves();
      expect(healing.count("key")).toBe(1);
    },
  ));

test("a new member gets the data that is not in the log", () =>
  play([], async ([initialMember, added]) => {
    initialMember.start(`--initial-cluster=m1=${initialMember.pod.url}`);
    await initialMember.serves();
    // As in data that etcdutl has restored, the log begins at entry 1, and no entry has this key.
    const { mvcc } = initialMember.server.state;
    mvcc.beginChange();
    mvcc.put("key0", Buffer.from("restored"), 0n);
    mvcc.endChange();
    await initialMember.server.membership.add([added.pod.url], false, PATIENT);
    added.start(
      `--initial-cluster=m1=${initialMember.pod.url},m2=${added.pod.url}`,
      "--initial-cluster-state=existing",
    );
    await added.serves();
    expect(added.count("key")).toBe(1);
  }));

test.each(["with", "without"])("data %s a timeline id stays out of a cluster that was bootstrapped again", (kind) =>
  play([INITIAL_MEMBERS], async (hosts, { sleep }) => {
    const [old, ...emptied] = await startAll(hosts);
    await old.put("old", 3);
    await sleep(2_000);
    const claimOf = ({ pod }: Host) => pod.process?.timeline;
    for (const host of hosts) host.kill();
    for (const folder of kind === "without" ? ["member", "member/wal"] : []) {
      await old.pod.disk.remove(`/data/${folder}/${TIMELINE_FILE}`);
    }
    for (const host of emptied) restartEmpty(host);
    for (const host of emptied) await host.serves();
    await emptied[0].put("new", 10);
    old.start();
    await sleep(5_000);
    expect(claimOf(old)).not.toBe(claimOf(emptied[0]));
    if (kind === "with") expect(old.pod.process?.state).toBe("withdrawn");
    else expect(old.logged).toContain("has another history");
    expect(old.logged).not.toContain("elected leader");
  }),
);

test("the only initial member loses its disk, and returns to its cluster", () =>
  play(joining(1), async (hosts) => {
    const [initialMember] = hosts;
    await startAll(hosts);
    await initialMember.put("key", 3);
    restartEmpty(initialMember);
    await initialMember.serves();
    expect(initialMember.count("key")).toBe(3);
  }));

test("the only initial member bootstraps no second cluster while calls to another member hang", () =>
  play(joining(1), async (hosts, { sleep }) => {
    const [initialMember, , silent] = hosts;
    await startAll(hosts);
    expect(initialMember.logged).toContain(BOOTSTRAPS);
    silent.links("cut");
    await sleep(10_000);
    // Each start meets another phase of the calls.
    for (let start = 0; start < 5; start++) {
      restartEmpty(initialMember);
      await sleep(3_000);
      expect(initialMember.logged).not.toContain(BOOTSTRAPS);
    }
  }));

test("the only initial member bootstraps no second cluster after its removal", () =>
  play(joining(1), async (hosts, { sleep }) => {
    const [initialMember, other] = hosts;
    await startAll(hosts);
    await initialMember.put("key", 3);
    const { memberId } = initialMember.server;
    initialMember.kill();
    await sleep(6_000);
    await other.server.membership.remove(memberId, PATIENT);
    await sleep(3_000);
    restartEmpty(initialMember);
    await initialMember.serves();
    expect(initialMember.count("key")).toBe(3);
  }));

function cloneOf({ pod }: Host, { hardware, random }: Stage): Pod {
  const clone = new Pod(TWIN_HOST, hardware, random.split("clone"));
  clone.disk = pod.copyDisk();
  return clone;
}

const thirdMemberAt = ({ url }: Pod) =>
  configOf("--name=m3", "--data-dir=/data", `--initial-advertise-peer-urls=${url}`, ...joining(1, 2, 3));

test("a clone that starts while it is partitioned is refused when it meets its original", () =>
  play(joining(1, 2, 3), async (hosts, stage) => {
    await startAll(hosts);
    const clone = cloneOf(hosts[2], stage);
    stage.faults.hide(clone);
    await expectRefusal(stage, clone, thirdMemberAt(clone), "the member m3 already runs");
  }));

test("an original that starts while it is partitioned is refused when it meets the clone in its place", () =>
  play(joining(1, 2, 3), async (hosts, stage) => {
    const [, , original] = hosts;
    await startAll(hosts);
    original.kill();
    const clone = cloneOf(original, stage);
    const onFatal = (error: unknown) => stage.fail("member", String(error));
    const process = new Process(stage, clone, thirdMemberAt(clone), { onFatal });
    await until(stage, "the clone serves", () => process.server !== undefined);
    stage.faults.hide(original.pod);
    await expectRefusal(stage, original.pod, thirdMemberAt(original.pod), "the member m3 already runs");
  }));

test("the data of a cluster of one yields at the address of a member of another cluster", () =>
  play(joining(1, 2, 3), async (hosts, stage) => {
    const [other, , third] = hosts;
    await startAll(hosts);
    third.links("cut");
    restartEmpty(third, ...joining(3));
    await Promise.all([third.serves(), other.serves()]);
    third.kill();
    third.links("mend");
    await expectToYield(stage, third.pod, thirdMemberAt(third.pod));
  }));

test("a follower does not repeat a promotion that a stopping leader may have proposed", () =>
  play([INITIAL_MEMBERS], async (hosts) => {
    const [leader, follower] = await startAll(hosts);
    vi.spyOn(leader.server.membership as Membership, "promoteHere").mockRejectedValueOnce(errors.stopped);
    await expect(follower.server.membership.promote(4n, PATIENT)).rejects.toBe(errors.timeoutLeaderFailure);
  }));
