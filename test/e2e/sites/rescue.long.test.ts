/** A drill at a replica that is partitioned, and then the rescue of the writes of a lost site. Each test continues the previous one. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { block, commandsOf, runRecorded, testThatBlocksRan } from "../../manual/blocks.ts";
import { reconnecting } from "../../support/agreement.ts";
import { MemberProcess, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { freePort } from "../../support/ports.ts";
import { Sites } from "../../support/sites/sites.ts";

const DRILL = block("quorate restore b1.db --drill");
const RECOVER = block("quorate recover a1.db");
const PATIENT = { timeout: 60_000, interval: 250 };
const SHARED = ["a-changes", "a-deletes", "a-deletes-b-changes", "a-changes-b-deletes", "both-change", "b-changes"];

const sites = new Sites();
const { cluster, member } = sites;
const read = (name: string, key: string) => reconnecting(() => sites.client(name).text(key));
const recover = (flags: string) => sites.command("b1", `${RECOVER} ${flags}`);

async function change(name: string, puts: readonly string[], deletes: readonly string[] = []): Promise<void> {
  for (const key of puts) await reconnecting(() => sites.client(name).put(key, name));
  for (const key of deletes) await sites.client(name).unary(rpcs.KVDeleteRange, { key });
}

async function compact(name: string): Promise<void> {
  const revision = (await sites.client(name).range({ key: "any" })).header?.revision ?? 0;
  await sites.client(name).unary(rpcs.KVCompact, { revision, physical: true });
}

async function expectKeys(expected: Record<string, string | undefined>): Promise<void> {
  for (const [key, value] of Object.entries(expected)) expect(await read("b1", key), key).toBe(value);
}

/** Uses only the client certificate, because a login with a password needs a leader. */
async function withoutLogin(line: string): Promise<void> {
  const certificates = /trusted-ca-file: (.*)\//.exec(readFileSync(sites.configFile("b1"), "utf8"))?.[1];
  const env = {
    ETCDCTL_CACERT: `${certificates}/ca.crt`,
    ETCDCTL_CERT: `${certificates}/client.crt`,
    ETCDCTL_KEY: `${certificates}/client.key`,
    ETCDCTL_DIAL_TIMEOUT: "60s",
  };
  const [, ...words] = line.replace("b1:2379", member("b1").endpoint).split(" ");
  const { code, stderr } = await run(quorate, words, { cwd: sites.directory, env, timeoutMs: PATIENT.timeout });
  expect(code, stderr).toBe(0);
}

beforeAll(async () => {
  await sites.start({ voters: ["a1", "a2"], replicas: ["b1"] });
  const client = sites.client("b1");
  for (const key of [...SHARED, "b-deletes"]) await client.put(key, "shared");
  await client.unary(rpcs.LeaseLeaseGrant, { ID: 1n, TTL: 3_600 });
  await client.put("lock", "shared", { lease: 1n });
});

afterAll(() => sites.destroy());

test("a drill with the settings of a replica takes writes, and touches neither the cluster nor the archive", async () => {
  sites.cutLinks();
  await member("b1").kill("SIGTERM");
  member("b1").start();
  await expect.poll(() => sites.client("b1").text("lock", { serializable: true }), PATIENT).toBe("shared");
  const { dataDir, clientPort, peerPort } = member("b1");
  const [spare, port, file] = [join(sites.directory, "drill"), await freePort(), sites.configFile("drill")];
  const copy = readFileSync(sites.configFile("b1"), "utf8")
    .replace(/^data-dir: .*/m, `data-dir: ${spare}`)
    .replaceAll(`:${clientPort}`, `:${port}`);
  const ofProduction = `archive: ${sites.archive}\narchive-interval: 100ms\nwal-dir: ${dataDir}/member/wal\n`;
  writeFileSync(file, `${copy}${ofProduction}standby: https://127.0.0.1:${peerPort}\n`);
  for (const line of commandsOf(DRILL)) await runRecorded(line, withoutLogin);
  const drill = new MemberProcess("drill", spare, port, peerPort, [`--config-file=${file}`], quorate);
  cluster.include(drill);
  await cluster.start([drill]);
  await change("drill", ["of-drill"]);
  const forced = await sites.tryCommand("drill", "quorate force-new-cluster --confirm-lost --config-file drill.yaml");
  expect(forced).toMatchObject({ code: 1, stderr: expect.stringContaining("has the data of a drill") });

  sites.repairLinks();
  await cluster.restart([drill]);
  await change("a1", ["of-production"]);
  await expect.poll(() => read("b1", "of-production"), PATIENT).toBe("a1");
  expect(await read("b1", "of-drill")).toBeUndefined();
  const keys = ["lock", "of-drill", "of-production"];
  expect(await Promise.all(keys.map((key) => read("drill", key)))).toEqual(["shared", "drill", undefined]);
  await drill.kill("SIGTERM");
  expect(readdirSync(join(sites.directory, "archive"))).toEqual([]);
});

test("the snapshot of a superseded member has the end of its log, and its store does not", async () => {
  sites.cutLinks();
  const puts = ["a-changes", "a-changes-b-deletes", "both-change", "a-adds", "both-add-b-deletes"];
  await change("a1", puts, ["a-deletes", "a-deletes-b-changes"]);
  await sites.client("a1").unary(rpcs.LeaseLeaseRevoke, { ID: 1n });
  await sites.client("a1").unary(rpcs.AuthRoleAdd, { name: "late" });
  await compact("a1");
  const { leader, header } = await sites.client("a1").status();
  const [old, follower] = leader === header?.memberId ? [member("a1"), member("a2")] : [member("a2"), member("a1")];
  await read(old.name, "any");
  // The leader cannot tell this write from one that its follower has acknowledged to a client.
  await follower.kill();
  await expect(sites.client(old.name).put("last", "a1")).rejects.toThrow();
  await old.kill();
  await sites.command("b1", "quorate force-new-cluster --confirm-lost --config-file /etc/quorate.yaml");
  const ofB = ["a-deletes-b-changes", "both-change", "b-changes", "b-adds", "both-add-b-deletes"];
  await change("b1", ofB, ["a-changes-b-deletes", "b-deletes", "both-add-b-deletes"]);

  const hash = () => sites.command("a1", `quorate hashkv ${old.dataDir}`);
  const before = await hash();
  // The second start has only its marker.
  for (const setLinks of [() => sites.repairLinks(), () => sites.cutLinks()]) {
    setLinks();
    old.start();
    const errors = async () => (await sites.client(old.name).status()).errors.join();
    await expect.poll(errors, PATIENT).toContain("continued without this member");
    await sites.command(old.name, `quorate snapshot save a1.db --consistency=s --endpoints https://${old.name}:2379`);
    await old.kill("SIGTERM");
  }
  expect(await hash()).toBe(before);
});

test("recover takes only the changes of the old site, and shows the conflicts", async () => {
  const output = await runRecorded(RECOVER, () => recover("--yes"));
  expect(output).toContain("2 keys to add, 1 to change, 1 to delete.");
  expect(output).toContain("has also changed users, roles or authentication");
  expect(output.match(/CONFLICT.*/g)).toEqual(
    ["deleted", "written", "deleted", "written"].map((verb) => `CONFLICT, the cluster has ${verb} it`),
  );
  await expectKeys({ last: "a1", "a-adds": "a1", "a-changes": "a1", "a-deletes": undefined });
  await expectKeys({ "both-change": "b1", "a-deletes-b-changes": "b1", "a-changes-b-deletes": undefined });
  expect(JSON.parse(await recover("--yes -w json"))).toMatchObject({ written: 0, conflicts: 4, held: 1 });
});

test("a compaction does not hide a conflict, and --overwrite writes only the conflicts", async () => {
  await compact("b1");
  const output = await recover("--yes");
  expect(output).toContain("the cluster may have deleted it");
  expect(output).toContain("0 keys to add, 0 to change, 0 to delete.");
  expect(await recover("--yes --overwrite")).toContain("Recovered 4 keys");
  await expectKeys({ "both-change": "a1", "a-deletes-b-changes": undefined, "both-add-b-deletes": "a1" });
  await expectKeys({ "b-changes": "b1", "b-adds": "b1", "b-deletes": undefined, lock: "shared" });
});

test("in a cluster that is not the successor, each doubtful key is a conflict", async () => {
  await cluster.start([member("drill")]);
  const output = await sites.command("drill", `${RECOVER.replace("b1", "drill")} --yes`);
  expect(output).toContain("it is not known which site has changed it");
  expect(output).toContain("0 keys to add, 0 to change, 0 to delete.");
});

testThatBlocksRan(import.meta.url);
