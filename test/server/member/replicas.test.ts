/** What a replica in trouble does to the others. Whole members run in the simulator. */
import { expect, test, vi } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { createProgress } from "../../../src/platform/logging/progress.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { createHealthChecks } from "../../../src/server/client-port/checks.ts";
import type { Membership } from "../../../src/server/member/cluster/membership.ts";
import { makeMember } from "../../../src/server/recovery/restore/new-member.ts";
import { SpareFollowers } from "../../../src/server/replication/spare-followers.ts";
import { alarmProposal } from "../../../src/server/state/alarms.ts";
import { fillFrom } from "../../../src/tools/cli/backup/restore/restore.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { type Stage, until } from "../../simulator/joining/stage.ts";
import { joining, restartEmpty, tryPut } from "../../simulator/schedules/steps.ts";
import { ARCHIVE_URL } from "../../simulator/sim-archive.ts";
import { configOf } from "./lone-member.ts";
import { type Host, type Hosts, play } from "./timeline/branch-scene.ts";

const { NONE, NOSPACE, CORRUPT } = AlarmType;

/** The first host is the only voter, and the second one a replica with these flags. The third one is not started. */
function withReplica(flags: readonly string[], script: (hosts: Hosts, stage: Stage) => Promise<void>) {
  return play(joining(1), async (hosts, stage) => {
    hosts[0].start();
    await hosts[0].serves();
    hosts[1].start("--replica", ...flags);
    await hosts[1].serves();
    await script(hosts, stage);
  });
}

function healthOf({ server }: Host): Promise<string> {
  return createHealthChecks(server, new Observer()).health({ serializable: false, exclude: new Set() }, PATIENT);
}

function activation({ server }: Host, memberID: bigint, alarm: number) {
  return { alarm: alarmProposal({ action: AlarmRequestAlarmAction.ACTIVATE, memberID, alarm }, server.state.cluster) };
}

const alarmsAt = ({ server }: Host) => server.state.alarms.list(NONE);

test("a full replica refuses only its own clients, is not promoted, and leaves no alarm behind", () =>
  withReplica(["--quota-backend-bytes=1"], async ([voter, replica], stage) => {
    const { memberId } = replica.server;
    await voter.put("before", 1);
    await until(stage, "the alarm", () => alarmsAt(replica).length > 0);
    await voter.put("during", 3);
    await expect(replica.put("refused", 1)).rejects.toBe(errors.noSpace);
    await replica.serves();
    expect(replica.count("during")).toBe(3);
    expect([await healthOf(voter), await healthOf(replica)]).toEqual(["", "ALARM NOSPACE"]);
    for (const { server } of [voter, replica]) {
      await expect(server.membership.promote(memberId, PATIENT)).rejects.toThrow(/^quorate: the replica has an alarm/);
    }

    const late = activation(voter, memberId, CORRUPT);
    replica.kill();
    await voter.server.membership.remove(memberId, PATIENT);
    await voter.server.propose(late, PATIENT);
    expect(alarmsAt(voter)).toEqual([]);
    expect(await tryPut(voter, "after")).toBe("acknowledged");
  }));

test("a replica clears its alarm when it has room again", () =>
  withReplica(["--quota-backend-bytes=1"], async ([voter, replica], stage) => {
    await voter.put("key", 1);
    await until(stage, "the alarm", () => alarmsAt(voter).length > 0);
    replica.kill();
    replica.start();
    await until(stage, "the alarm is gone", () => alarmsAt(voter).length === 0);
  }));

test("the cluster writes while a replica has the alarm CORRUPT, and the replica heals", () =>
  withReplica([], async ([voter, replica], stage) => {
    replica.links("cut");
    await voter.server.propose(activation(voter, replica.server.memberId, CORRUPT), PATIENT);
    await voter.put("key", 3);
    expect(await healthOf(voter)).toBe("");
    replica.links("mend");
    await replica.logs("healing this member");
    await until(stage, "the alarm is gone", () => alarmsAt(voter).length === 0);
    await replica.serves();
    expect(replica.count("key")).toBe(3);
  }));

test("the alarm of a voter stops the cluster until that voter becomes a replica", () =>
  withReplica([], async ([voter, , other]) => {
    other.start();
    await other.serves();
    const { memberId } = other.server;
    await voter.server.propose(activation(voter, memberId, NOSPACE), PATIENT);
    expect(await tryPut(voter, "key")).toBe("failed");
    await (voter.server.membership as Membership).demote(memberId, PATIENT);
    expect(await tryPut(voter, "key")).toBe("acknowledged");
    expect(alarmsAt(voter)).toEqual([{ memberID: memberId, alarm: NOSPACE }]);
  }));

test("a replica is unhealthy while it is partitioned, and while it is far behind", () =>
  withReplica([], async ([voter, replica], stage) => {
    replica.links("cut");
    await until(stage, "the replica has no leader", () => replica.server.status().leader === 0n);
    expect(await healthOf(replica)).toBe("RAFT NO LEADER");
    replica.links("mend");
    await until(stage, "the replica is healthy", async () => (await healthOf(replica)) === "");
    replica.pod.diskState.stalledUntil = Infinity;
    await voter.put("key", 3);
    expect(await healthOf(replica)).toBe(`RANGE ERROR:${errors.timeout.message}`);
  }));

test("a dead replica does not prevent a learner, and does not count as one", () =>
  withReplica([], async ([{ server }, replica]) => {
    replica.kill();
    await server.membership.add(["http://first:2380"], true, PATIENT);
    await expect(server.membership.add(["http://second:2380"], true, PATIENT)).rejects.toBe(errors.tooManyLearners);
  }));

test("the requests of a replica do not end the batching for voters", ({ onTestFinished }) => {
  const received = vi.spyOn(SpareFollowers.prototype, "received");
  onTestFinished(() => received.mockRestore());
  return withReplica([], async ([voter, replica]) => {
    received.mockClear();
    await replica.put("key", 1);
    await replica.serves();
    expect(new Set(received.mock.calls.map(([{ from }]) => from))).toEqual(new Set([voter.server.memberId]));
  });
});

test("the archive restores a log with a new replica, a demotion and an alarm of a replica", () =>
  play(
    [...joining(1), `--archive=${ARCHIVE_URL}`, "--archive-interval=1s", "--archive-restore"],
    async (hosts, stage) => {
      const [voter, replica, demoted] = hosts;
      voter.start();
      await voter.logs("verified the archive");
      replica.start("--replica");
      demoted.start();
      for (const host of hosts) await host.serves();
      await (voter.server.membership as Membership).demote(demoted.server.memberId, PATIENT);
      for (const host of [replica, demoted]) host.links("cut");
      await voter.server.propose(activation(voter, replica.server.memberId, CORRUPT), PATIENT);
      await voter.put("key", 3);
      await stage.sleep(10_000);
      for (const host of hosts) host.kill();
      restartEmpty(voter);
      await voter.serves();
      expect([voter.count("key"), alarmsAt(voter), await tryPut(voter, "after")]).toEqual([3, [], "acknowledged"]);
    },
  ));

/** Saves a snapshot of the member, and restarts it as a new cluster from that file. */
async function restoreFromSnapshot(host: Host): Promise<void> {
  const { signal } = new AbortController();
  const database = await host.server.openDatabase(signal);
  const pieces: Uint8Array[] = [];
  for (let piece = await database.next(); piece; piece = await database.next()) pieces.push(Buffer.from(piece.bytes));
  await database.close();
  host.kill();
  // The last piece is the hash.
  const bytes = Buffer.concat(pieces.slice(0, -1));
  const file = {
    size: async () => bytes.length,
    read: async (into: Uint8Array, at: number) => bytes.copy(into, 0, at),
  };
  const disk = new MemoryDisk();
  const openBackend = (directory: string) => openMemoryStore({ disk, directory });
  const deps = {
    disk,
    openBackend,
    signal,
    progress: createProgress(
      () => undefined,
      () => 0,
    ),
  };
  const { name, url } = host.pod;
  const config = configOf(
    `--name=${name}`,
    "--data-dir=/data",
    `--initial-advertise-peer-urls=${url}`,
    `--initial-cluster=${name}=${url}`,
    "--wal-segment-bytes=65536",
  );
  await makeMember(config, deps, 0, (backend) => fillFrom(file, backend, deps));
  host.pod.disk = disk;
  host.start();
  await host.serves();
}

test("a snapshot with the alarms of a replica restores a cluster without alarms", () =>
  withReplica([], async ([voter, replica]) => {
    const { memberId } = replica.server;
    replica.kill();
    for (const alarm of [NOSPACE, CORRUPT]) await voter.server.propose(activation(voter, memberId, alarm), PATIENT);
    await voter.put("key", 3);
    expect(alarmsAt(voter)).toHaveLength(2);
    await restoreFromSnapshot(voter);
    expect([voter.count("key"), alarmsAt(voter), await tryPut(voter, "after")]).toEqual([3, [], "acknowledged"]);
  }));
