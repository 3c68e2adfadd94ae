/** Members whose logs end before their archive: all disks were rolled back, a member lags, or a clone has continued the archive. */
import { cpSync } from "node:fs";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { joinCluster, loseDisk, readiness } from "../../e2e/membership/join-cluster.ts";
import { reconnecting } from "../../support/agreement.ts";
import { type Cluster, createCluster, type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { archived } from "./disaster.ts";
import { directoryPlace } from "./places.ts";

const SLOW = { timeout: 400_000 };

async function archiveFlags(): Promise<string[]> {
  return [`--archive=${(await directoryPlace()).url}`, "--archive-interval=100ms"];
}

/** Returns the revision. */
async function putArchived(cluster: Cluster, key: string): Promise<bigint> {
  const { header } = await reconnecting(async () => cluster.client(await cluster.leader()).put(key, "value"));
  await archived(cluster);
  return BigInt(header?.revision ?? 0);
}

/** Cuts the power of the members, and copies their disks. The result puts the copies back, and starts the members. */
async function snapshotDisks(members: readonly MemberProcess[]): Promise<() => Promise<void>> {
  await Promise.all(members.map((member) => member.kill()));
  for (const { dataDir } of members) cpSync(dataDir, `${dataDir}.copy`, { recursive: true });
  return async () => {
    await loseDisk(...members);
    for (const { dataDir } of members) cpSync(`${dataDir}.copy`, dataDir, { recursive: true });
    for (const member of members) member.start();
  };
}

async function restore(member: MemberProcess, ...words: string[]) {
  await member.kill();
  return await run(quorate, ["restore", ...member.flags, "--discard-own-data", ...words]);
}

test("lag and a power cut hold no member back, and a roll-back of all disks waits for the restore", SLOW, async () => {
  const { cluster, startThree, expectKey } = await joinCluster();
  const members = await startThree(await archiveFlags());
  const [m1, m2, m3] = members;
  await expectKey(m3);
  await m3.kill("SIGTERM");
  await putArchived(cluster, "missed by m3");
  const rollBack = await snapshotDisks(members);

  m3.start();
  const ownRead = () => cluster.client(m3).unary(rpcs.KVRange, { key: "key", serializable: true });
  await until("m3 serves its own state", () =>
    ownRead().then(
      ({ kvs }) => kvs.length === 1,
      () => false,
    ),
  );
  m1.start();
  await expectKey(m1, m3);
  const revision = await putArchived(cluster, "late");

  await rollBack();
  for (const member of members) await member.logged("this member waits for a leader that has the entries");
  await until("the doctor names the restore", async () => {
    const { code, stdout } = await run(quorate, ["doctor", `--endpoints=${cluster.endpoints}`, ...patient]);
    return code === 20 && /quorate\s+restore/.test(stdout);
  });
  for (const member of members) await readiness(member, /^(?!ok)/);
  expect(await restore(m2)).toMatchObject({ code: 0 });
  m2.start();
  await m1.kill();
  const healed = await run(quorate, ["heal", ...m1.flags, "--discard-own-data"], { timeoutMs: 120_000 });
  expect(healed.code, healed.stderr).toBe(0);
  m1.start();
  await expectKey(m2, m1);
  expect(await cluster.client(m2).text("late")).toBe("value");
  expect(BigInt((await cluster.client(m2).put("next", "value")).header?.revision ?? 0)).toBeGreaterThan(revision);
});

test(
  "a cluster of one without the key waits after a roll-back, but not after the writes of a clone",
  SLOW,
  async () => {
    const flags = [
      ...(await archiveFlags()),
      `--archive-recipient=${await identityToRecipient(await generateIdentity())}`,
    ];
    const [production, staging] = [await startCluster(1, flags), await createCluster(1, flags)];
    for (const cluster of [production, staging]) onTestFinished(() => cluster.destroy());
    const member = production.member(0);
    await putArchived(production, "early");
    const rollBack = await snapshotDisks([member]);

    cpSync(member.dataDir, staging.member(0).dataDir, { recursive: true });
    await staging.start();
    for (const key of "abcdefgh") await putArchived(staging, key);
    await staging.member(0).kill();
    await production.start();
    await putArchived(production, "late");
    await production.restart([member]);
    const revision = await putArchived(production, "later");

    await rollBack();
    await readiness(
      member,
      new RegExp(`is an older copy: the archive has later writes, up to revision ${revision}\\.`),
    );
    expect(await restore(member, "--skip-archived-writes")).toMatchObject({ code: 0 });
    await production.start();
    expect(await putArchived(production, "next")).toBeGreaterThan(revision);
    const client = production.client();
    expect([await client.text("early"), await client.text("late")]).toEqual(["value", undefined]);
  },
);
