/**
 * Follows docs/sites.md with two distant sites and the files of `quorate certs`, which never change after the first start.
 * Each test continues the previous one.
 */
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { SUPERSEDED } from "../../../src/api/data-lost.ts";
import { READS_REFUSALS } from "../../../src/api/errors.ts";
import { block, commandsOf, runRecorded, testThatBlocksRan } from "../../manual/blocks.ts";
import { expectSameKeys, reconnecting } from "../../support/agreement.ts";
import { MemberProcess } from "../../support/cluster.ts";
import { freePort } from "../../support/ports.ts";
import { generatedFiles } from "../../support/sites/generated-files.ts";
import { loadsAt, progressOf, type SiteLoad, stopAll } from "../../support/sites/site-load.ts";
import { SITE_A, SITE_B, Sites, STANDBY } from "../../support/sites/sites.ts";

const MOVE = block("quorate set-voters --voters b1,b2,b3 --config-file /etc/quorate.yaml");
const MOVE_BACK = block("quorate set-voters --voters a1,a2,a3 --config-file /etc/quorate.yaml");
const PROMOTE = block("quorate force-new-cluster --confirm-lost --config-file /etc/quorate.yaml");
const SAVE = block("quorate snapshot save a1.db");
const DRILL = block("quorate restore b1.db --drill");
const RECOVER = block("quorate recover a1.db");
const PAUSE_MS = 400;
const SLOWLY = { interval: 2_000, timeout: 120_000 };

const files = await generatedFiles(STANDBY, ["--leader-priority", "a1=2"]);
const readSettings = () => Promise.all([...SITE_A, ...SITE_B].map((name) => readFile(files.configFile(name), "utf8")));
const firstSettings = await readSettings();
const sites = new Sites(files);
const { cluster, member } = sites;
const archive = join(sites.directory, "archive");
let atA: SiteLoad[];
let atB: SiteLoad[];
let lastRevisionOfA: number;
let hasFailed = false;

const follow = (name: string, line: string) => runRecorded(line, () => sites.command(name, line));

async function expectRoles(voters: readonly string[], replicas: readonly string[]): Promise<void> {
  const { members } = await reconnecting(() =>
    sites.client("b1").unary(rpcs.ClusterMemberList, { linearizable: true }),
  );
  const sorted = members.toSorted((a, b) => a.name.localeCompare(b.name));
  expect(sorted.filter(({ isLearner }) => !isLearner).map(({ name }) => name)).toEqual(voters);
  expect(sorted.filter(({ isReplica }) => isReplica).map(({ name }) => name)).toEqual(replicas);
}

async function expectRetired(name: string): Promise<void> {
  const client = sites.client(name);
  // Other gRPC clients get a refused stream, which has no text.
  const options = { metadata: { [READS_REFUSALS]: "true" } };
  const read = () => client.unary(rpcs.KVRange, { key: "stranded", serializable: true }, options).catch(String);
  await expect.poll(read, { interval: 250 }).toEqual(expect.stringContaining(SUPERSEDED.message));
  await expect(client.unary(rpcs.KVPut, { key: "late" }, options)).rejects.toThrow(SUPERSEDED.message);
}

beforeAll(async () => {
  await sites.start(STANDBY);
  atA = loadsAt(sites, SITE_A, PAUSE_MS);
  atB = loadsAt(sites, SITE_B, PAUSE_MS);
  await progressOf([...atA, ...atB]);
});

afterAll(() => sites.destroy());

beforeEach(({ onTestFailed }) => {
  if (hasFailed) throw new Error("an earlier step has failed");
  onTestFailed(() => {
    hasFailed = true;
    for (const { name, log } of cluster.members) console.error(`${name}:\n${log.slice(-8_000)}`);
  });
});

afterEach(async () => expect(await readSettings()).toEqual(firstSettings));

test("the preferred voter leads", async () => {
  await expect.poll(async () => (await cluster.leader()).name).toBe("a1");
});

test("a failover is refused while the voters answer", async () => {
  const refusal = { code: 1, stderr: expect.stringContaining("the majority is not lost") };
  expect(await sites.tryCommand("b1", PROMOTE)).toMatchObject(refusal);
  await expectRoles(SITE_A, SITE_B);
});

test("a planned move in each direction keeps the writes, leases and watches of both sites", async () => {
  expect(await follow("a1", MOVE)).toContain("The voters are b1, b2, b3.");
  await expectRoles(SITE_B, SITE_A);
  await progressOf([...atA, ...atB]);
  await follow("a1", MOVE_BACK);
  await expectRoles(SITE_A, SITE_B);
  await stopAll(atA);
  await progressOf(atB);
  expect([...atA, ...atB].filter(({ compactions }) => compactions > 0)).toHaveLength(0);
});

test("a drill has the keys, leases and users of a replica, which goes on following production", async () => {
  const { clientPort, peerPort } = member("b1");
  const { ID } = await sites.client("b1").unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
  const [spare, file, port] = [join(sites.directory, "spare"), join(sites.directory, "drill.yaml"), await freePort()];
  const settings = await readFile(sites.configFile("b1"), "utf8");
  await writeFile(
    file,
    settings.replace(/^data-dir: .*/m, `data-dir: ${spare}`).replaceAll(`:${clientPort}`, `:${port}`),
  );
  for (const line of commandsOf(DRILL)) await runRecorded(line, () => sites.command("b1", line, "certificate"));
  const [program, ...flags] = files.commandFor("drill.yaml");
  const drill = new MemberProcess("drill", spare, port, peerPort, flags, program);
  cluster.include(drill);
  await cluster.start([drill]);

  const db = sites.connect("drill", "app");
  for (const load of atA) await load.verify(db);
  db.close();
  await sites.client("drill").put("of-drill", "written", { lease: ID });
  await sites.client("a1").put("of-production", "written");
  expect(await sites.client("b1").text("of-production")).toBe("written");
  expect(await sites.client("b1").text("of-drill")).toBeUndefined();
  expect(await sites.client("drill").text("of-production")).toBeUndefined();
  for (const line of [PROMOTE, MOVE]) {
    const refused = await sites.tryCommand("b1", line.replace("/etc/quorate.yaml", "drill.yaml"));
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("has the data of a drill") });
  }

  await drill.kill("SIGTERM");
  cluster.exclude(drill);
  for (const path of [spare, file, join(sites.directory, "b1.db")]) await rm(path, { recursive: true });
  await expectRoles(SITE_A, SITE_B);
  await progressOf(atB);
});

test("a failover is refused while a site that is partitioned writes to the archive", async () => {
  sites.cutLinks();
  for (const name of SITE_B) await expect.poll(async () => (await sites.client(name).status()).leader).toBe(0n);
  const refusal = { code: 1, stderr: expect.stringContaining("--even-if-alive") };
  expect(await sites.tryCommand("b2", PROMOTE)).toMatchObject(refusal);
});

test("a site that is partitioned goes on serving, and its replicas serve their last state", async () => {
  // Site A loses the archive too. Otherwise the failover might find the next write there.
  await rename(archive, `${archive}-unreachable`);
  await writeFile(archive, "");
  const { header } = await reconnecting(() => sites.client("a1").put("stranded", "only at site A"));
  lastRevisionOfA = header?.revision ?? Number.NaN;
  for (const name of SITE_A) expect(await reconnecting(() => sites.client(name).text("stranded"))).toBeDefined();
  for (const name of SITE_B) {
    expect(await sites.client(name).text("app/a1/0", { serializable: true })).toBe("app/a1/0");
  }
});

test("after the loss of the site, one command promotes the replicas", async () => {
  // The operator overlooks a3, which runs on.
  await Promise.all([member("a1").kill(), member("a2").kill()]);
  await expect.poll(async () => (await sites.client("a3").status()).leader).toBe(0n);
  await rm(archive);
  await rename(`${archive}-unreachable`, archive);
  const age = /at most \d+ s old/;
  const preview = await sites.tryCommand("b2", PROMOTE.replace(" --confirm-lost", ""));
  expect(preview).toMatchObject({ code: 1, stdout: expect.stringMatching(age) });
  expect(preview.stderr).toContain("nothing was changed");

  const output = await follow("b2", PROMOTE);
  expect(output).toMatch(age);
  expect(output).toContain("The old site will stop");
  await expectRoles(SITE_B, []);
  await progressOf(atB);
  const { header, count } = await reconnecting(() => sites.client("b1").range({ key: "stranded" }));
  expect(count).toBe(0);
  expect(header?.revision).toBeGreaterThan(lastRevisionOfA + 1e9);
  expect(atB.map(({ compactions }) => compactions)).toEqual([1, 1, 1]);
});

test("the old site stops serving when it returns, and keeps its data", async () => {
  sites.repairLinks();
  await expectRetired("a3");
  for (const name of ["a1", "a2"]) member(name).start();
  for (const name of SITE_A) {
    await expectRetired(name);
    await follow(name, SAVE.replaceAll("a1", name));
  }
  expect(await runRecorded(RECOVER, () => sites.command("b1", `${RECOVER} --yes`))).toContain("Recovered 1 key");
  expect(await reconnecting(() => sites.client("b2").text("stranded"))).toBe("only at site A");
  for (const file of ["a2.db", "a3.db"]) {
    const { revision } = JSON.parse(await sites.command("a1", `quorate status ${file} -w json`));
    expect(revision, file).toBeGreaterThanOrEqual(lastRevisionOfA);
  }
  await progressOf(atB);
});

test("the old site joins as replicas, and the cluster moves back", async () => {
  for (const name of SITE_A) {
    await member(name).kill("SIGTERM");
    await sites.command(name, "quorate heal --discard-own-data --config-file /etc/quorate.yaml");
  }
  await cluster.start(SITE_A.map(member));
  await expectRoles(SITE_B, SITE_A);
  await follow("a1", MOVE_BACK);
  await expectRoles(SITE_A, SITE_B);
  await stopAll(atB);
  expect(atB.map(({ compactions }) => compactions)).toEqual([1, 1, 1]);
  await expectSameKeys(cluster);
  const db = sites.connect("a1", "app");
  for (const load of [...atA, ...atB]) await load.verify(db);
});

test("the archive has continued, and restores all writes and the users", async () => {
  const { header } = await reconnecting(() => sites.client("a1").put("last", "write"));
  const list = () => sites.command("a1", `quorate archive list ${sites.archive}`);
  await expect.poll(list, SLOWLY).toContain(`to revision ${header?.revision} `);
  await Promise.all(cluster.members.map((each) => each.kill()));
  for (const name of SITE_A) {
    await rename(member(name).dataDir, join(sites.directory, `lost-${name}`));
    await sites.command(name, `quorate restore ${sites.archive} --config-file /etc/quorate.yaml`);
  }
  await cluster.start(SITE_A.map(member));
  expect(await reconnecting(() => sites.client("a2").text("last"))).toBe("write");
  const db = sites.connect("a1", "app");
  for (const load of [...atA, ...atB]) await load.verify(db);
});

testThatBlocksRan(import.meta.url);
