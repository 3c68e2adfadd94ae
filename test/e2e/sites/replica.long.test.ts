import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { quorate } from "../../support/cluster.ts";
import { EtcdctlSession, etcdctl, run } from "../../support/etcdctl.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";
import { until } from "../../support/until.ts";
import { changeValue } from "../damage/damage.ts";
import { joinCluster, readiness } from "../membership/join-cluster.ts";

const PATIENT = { timeout: 300_000 };

async function startPair(...flags: string[]) {
  const { cluster, start, idOf } = await joinCluster(1);
  const [voter, replica] = [start(1, flags), start(2, ["--replica", ...flags])];
  await cluster.ready();
  const atVoter = (words: string) => etcdctl([voter.endpoint], ...words.split(" "));
  const atReplica = (words: string) => etcdctl([replica.endpoint], ...words.split(" "));
  return { cluster, voter, replica, atVoter, atReplica, idOf };
}

test("etcdctl uses the whole API at a replica, until the replica is partitioned", PATIENT, async () => {
  const { cluster, voter, replica, atVoter, atReplica, idOf } = await startPair("--bcrypt-cost=4");
  const session = (words: string): EtcdctlSession => {
    const started = new EtcdctlSession([replica.endpoint], ...words.split(" "));
    onTestFinished(() => started.stop());
    return started;
  };
  await readiness(replica, /^ok/);
  expect(await atReplica("member list")).toMatch(/m2, .*, true$/m);

  const watch = session("watch key --rev=1");
  await atVoter("put key first");
  expect(await atReplica("get key")).toBe("key\nfirst\n");
  const txn = session("txn");
  txn.type('value("key") = "first"\n\nput key second\n\n\n');
  await txn.until("SUCCESS");
  await watch.until(/first[\s\S]*second/);
  await atReplica("compaction 3 --physical");
  await expect(atReplica("get key --rev=2")).rejects.toThrow("has been compacted");

  const [, lease] = (await atReplica("lease grant 600")).split(" ");
  await atReplica(`put leased value --lease=${lease}`);
  expect(await atReplica(`lease keep-alive --once ${lease}`)).toContain("TTL(600)");
  expect(await atReplica(`lease timetolive --keys ${lease}`)).toContain("[leased]");
  expect(await atReplica("lease list")).toContain(lease);
  await atReplica(`lease revoke ${lease}`);
  expect(await atReplica("del leased")).toBe("0\n");

  expect(await atReplica("lock door echo inside")).toBe("inside\n");
  const [candidate, observer] = [session("elect office me"), session("elect --listen office")];
  await observer.until(/^me$/m);
  await Promise.all([candidate.stop(), observer.stop()]);

  const backup = join(cluster.directory, "backup.db");
  for (const words of ["defrag", "endpoint hashkv", "endpoint health", `snapshot save ${backup}`])
    await atReplica(words);
  expect(await run(quorate, ["snapshot", "status", backup])).toMatchObject({ code: 0 });
  const [, learner] =
    /Member +(\w+)/.exec(await atReplica(`member add m3 --learner --peer-urls=http://${voter.endpoint}`)) ?? [];
  await atReplica(`member remove ${learner}`);

  const alarm = { memberID: await idOf("m2", voter), alarm: AlarmType.NOSPACE };
  await cluster.client(voter).unary(rpcs.MaintenanceAlarm, { ...alarm, action: AlarmRequestAlarmAction.ACTIVATE });
  await atVoter("put other value");
  await atVoter("endpoint health");
  expect(await atVoter("endpoint status")).not.toContain("NOSPACE");
  await expect(atReplica("endpoint health")).rejects.toThrow("NOSPACE");
  expect(await atReplica("alarm disarm")).toContain("NOSPACE");

  for (const words of ["user add root:secret", "user grant-role root root", "auth enable"]) await atReplica(words);
  await expect(atReplica("get key")).rejects.toThrow("user name is empty");
  expect(await atReplica("get key --user=root:secret")).toBe("key\nsecond\n");
  await atReplica("auth disable --user=root:secret");

  const lastWatch = session("watch key --rev=3");
  await lastWatch.until("second");
  voter.signal("SIGSTOP");
  await lastWatch.until("no leader", 60_000);
  await readiness(replica, /linearizable_read failed/);
  expect(await atReplica("get key --consistency=s")).toBe("key\nsecond\n");
  voter.signal("SIGCONT");
  await readiness(replica, /^ok/);
});

test("a replica that restarts while it is partitioned serves its own state, and no more", PATIENT, async () => {
  const { cluster, voter, replica, atReplica } = await startPair();
  await atReplica("put key value");
  voter.signal("SIGSTOP");
  await replica.kill("SIGTERM");
  replica.start();
  await replica.logged("sends its clients to the other members");
  expect(await atReplica("get key --consistency=s")).toBe("key\nvalue\n");
  await atReplica(`snapshot save ${join(cluster.directory, "backup.db")}`);
  const read = await run("etcdctl", [`--endpoints=${replica.endpoint}`, "--command-timeout=1s", "get", "key"]);
  expect(read).toMatchObject({ code: 1, stdout: "" });
  await readiness(replica, /starting/);
  voter.signal("SIGCONT");
  await readiness(replica, /^ok/);
  await atReplica("put key later");
});

test("a replica whose store differs heals, and no write fails meanwhile", PATIENT, async () => {
  const { cluster, voter, replica, atReplica } = await startPair("--corrupt-check-time=1s");
  await atReplica("put key the-right-value");
  await atReplica("put later value");
  await replica.kill("SIGTERM");
  await changeValue(replica, "the-right-value");
  replica.start();
  await until("the replica has healed", async () => {
    await cluster.client(voter).put("later", "value");
    return replica.log.includes("the alarm CORRUPT of this member is gone");
  });
  expect(await atReplica("get key")).toBe("key\nthe-right-value\n");
});

test("a replica of the last release keeps its role through an upgrade and a downgrade", PATIENT, async () => {
  const { cluster, start, list } = await joinCluster(1);
  const released = releasedCommand(LAST_RELEASE);
  await cluster.ready([start(1, [], "m1", released), start(2, ["--replica"], "m2", released)]);
  for (const program of [quorate, released]) {
    for (const former of [...cluster.members]) {
      await former.kill("SIGTERM");
      await cluster.start([cluster.replace(former, former.variant([], program))]);
      for (const member of cluster.members) {
        await readiness(member, /^ok/);
        await etcdctl([member.endpoint], "put", "key", "value");
        expect((await list(member)).filter(({ isReplica }) => isReplica)).toMatchObject([{ name: "m2" }]);
      }
    }
  }
});
