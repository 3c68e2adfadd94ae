/** Three instances of examples/service live through each fault. The seed chooses the order, the victims and the clocks. */
import { rm, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { Pair } from "../../../src/client/exports.ts";
import { quorate, startAll } from "../../support/cluster.ts";
import { effort } from "../../support/effort.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { createRandom } from "../../support/random.ts";
import { createSecureCluster } from "../../support/secure-cluster.ts";
import { restoreFlags, succeed } from "../backup/data-moves.ts";
import { BAD_VALUE, Deployment, PERMISSION } from "./deployment.ts";
import { type Instance, installExample, TTL_SECONDS } from "./instance.ts";
import { Secrets } from "./secrets.ts";

/** A refusal lasts longer than the leases, so every task of the example meets it. */
const LAPSE_MS = 2 * TTL_SECONDS * 1_000;

async function killedMember(service: Deployment): Promise<void> {
  const member = await service.cluster.leader();
  await member.kill();
  await service.expectProgress();
  await service.cluster.start([member]);
}

async function pausedMember(service: Deployment): Promise<void> {
  const member = service.random.pick(service.cluster.members);
  member.signal("SIGSTOP");
  await service.expectProgress();
  await service.expectEqualCopies();
  member.signal("SIGCONT");
}

async function lostMajority({ cluster, random }: Deployment): Promise<void> {
  const majority = cluster.others(random.pick(cluster.members));
  await Promise.all(majority.map((member) => member.kill()));
  // The outage outlasts every lease.
  await sleep(2 * TTL_SECONDS * 1_000);
  await cluster.start(majority);
}

/** One instance loses its connections, and the changes that it has missed are compacted. */
async function compaction(service: Deployment): Promise<void> {
  const { child } = service.random.pick(service.instances);
  child.kill("SIGSTOP");
  await service.cluster.restart();
  await service.expectProgress();
  await service.expectOnlyLeadersWrote();
  await service.db.cluster.compact(service.checkedRevision);
  child.kill("SIGCONT");
}

/** The revision is not raised, so the same revisions come again with other content. */
async function restore(service: Deployment): Promise<void> {
  const { cluster } = service;
  const file = `${cluster.directory}/saved.db`;
  const savedTicks = new Set(service.ticks);
  const savedRevision = service.checkedRevision;
  // After a linearizable read, each member has the claims of these ticks.
  await Promise.all(cluster.clients.map((client) => client.range({ key: "any" }, 60_000)));
  await writeFile(file, service.db.cluster.snapshot());
  // The restore brings back the key of a leader that has a successor.
  await pausedInstance(service);
  await service.expectOnlyLeadersWrote();
  await Promise.all(cluster.members.map((member) => member.kill()));
  for (const member of cluster.members) {
    await rm(member.dataDir, { recursive: true });
    await succeed(
      member.binary === quorate ? quorate : "etcdutl",
      "snapshot",
      "restore",
      file,
      "--bump-revision=0",
      ...restoreFlags(member),
    );
  }
  service.expectNoRepeatedTick();
  service.lostClaims = service.ticks.filter((tick) => !savedTicks.has(tick));
  service.checkedRevision = savedRevision;
  await cluster.start();
}

/** The leading instance wakes up after another one has taken over, and writes with its old token. */
async function pausedInstance(service: Deployment): Promise<void> {
  let leader: Pair<string> | undefined;
  await service.until("an instance leads", async () => {
    leader = await service.leader();
    const greeting = await service.keys.get("greeting");
    return greeting?.value.endsWith(`${leader?.value} with token ${leader?.createRevision}`) === true;
  });
  const { value, createRevision: token } = leader as Pair<string>;
  const { child, lines } = service.instances.find(({ name }) => name === value) as Instance;
  child.kill("SIGSTOP");
  await service.expectProgress();
  const seen = lines.length;
  child.kill("SIGCONT");
  // A write can also fail because of its connection, so the instance tries until the cluster answers.
  await service.until("the cluster refuses the old token", async () => {
    child.send({ token });
    await service.expectOnlyLeadersWrote();
    return lines.includes(`token ${token} was refused`, seen);
  });
}

/** The instances get the new password late, so their logins fail for a while. */
async function rotatedPassword({ db, secrets }: Deployment): Promise<void> {
  await db.access.changePassword("greeter", "second");
  await sleep(LAPSE_MS);
  secrets.setPassword("second");
}

/** No connection with the revoked certificate outlives the restart. */
async function renewedCertificate({ cluster, secrets }: Deployment): Promise<void> {
  secrets.renewCertificate();
  for (const member of cluster.members) await cluster.restart([member], "SIGTERM");
}

async function replacedPermission({ db }: Deployment): Promise<void> {
  await db.access.forbid("greeter", PERMISSION.range);
  await sleep(LAPSE_MS);
  await db.access.allow("greeter", PERMISSION);
}

/** The value stays, so the copies meet it again whenever a later fault makes them read all settings. */
async function badValue(service: Deployment): Promise<void> {
  await service.keys.put("settings/typo", BAD_VALUE, { repeat: true });
  const hasReported = ({ lines }: Instance) => lines.some((line) => /^unreadable .*settings\/typo/.test(line));
  await service.until("all instances report the bad value", () => service.instances.every(hasReported));
}

/** Each later check expects the new address, also after the registration has expired. */
async function changedAddress({ instances, random }: Deployment): Promise<void> {
  const instance = random.pick(instances);
  instance.address = "10.0.0.8:80";
  instance.child.send({ address: instance.address });
}

const FAULTS = [
  ...[killedMember, pausedMember, lostMajority, compaction, restore, pausedInstance],
  ...[rotatedPassword, renewedCertificate, replacedPermission, badValue, changedAddress],
];

const SERVERS = [
  { server: "Quorate", binary: quorate },
  { server: "etcd", binary: etcdBinary },
];

describe.each(effort([1], [1, 2, 3, 4]))("seed %i", (seed) => {
  test.concurrent.for(SERVERS)(
    "the example survives all faults with $server",
    { timeout: 600_000 },
    async ({ binary }, { onTestFinished }) => {
      const secrets = new Secrets();
      onTestFinished(() => secrets.certificates.files.remove());
      const flags = ["--bcrypt-cost=4", `--client-crl-file=${secrets.revocations}`];
      const cluster = await startAll(await createSecureCluster(secrets.certificates, [binary, binary, binary], flags));
      onTestFinished(() => cluster.destroy());
      await installExample(cluster.directory);
      const service = new Deployment(cluster, secrets, createRandom(seed));
      onTestFinished(() => service.close());
      await service.start();
      await service.expectProgress();
      await service.expectEqualCopies();

      const remaining = new Set(FAULTS);
      while (remaining.size > 0) {
        const fault = service.random.pick([...remaining]);
        remaining.delete(fault);
        try {
          await fault(service);
          await service.expectEqualCopies();
          await service.expectProgress();
          await service.expectOnlyLeadersWrote();
          service.expectNoRepeatedTick();
        } catch (cause) {
          throw new Error(`the example has failed at the fault ${fault.name}`, { cause });
        }
      }
      await service.expectEqualCopies();
      expect(service.ticks.length).toBeGreaterThan(20);
      expect(service.tokens.size).toBeGreaterThan(2);
    },
  );
});
