/** The kinds of files that releases have written since 0.3.0. See test/fixtures/released. */

import { readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { readHeartbeat } from "../../../src/server/archive/heartbeat.ts";
import { ThreadedArchive } from "../../../src/server/archive/thread/threaded-archive.ts";
import { parseArchiveUrl } from "../../../src/server/config/archive.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { hashKv, restoreMvcc } from "../../../storage/mvcc-walk.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { digestOf } from "../../../storage/wal/wal-digest.ts";
import { lookAtWal } from "../../../storage/wal/wal-look.ts";
import { archived } from "../../server/archive/disaster.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { createForTest, directoryForTest } from "../../support/fixtures.ts";
import { extractRecording, loadDisk, type Recording, readJson } from "../../support/released-data.ts";
import { LAST_RELEASE, RELEASES, type Release, releasedCommand } from "../../support/released-version.ts";
import { succeed } from "../backup/data-moves.ts";
import { forceKeepingRevision } from "./keep-revision.ts";

const SLOW = { timeout: 400_000 };
/** As each release has reported them. */
const FIXTURES = [
  { release: "b888c1cc", hash: 3_956_022_739, history: "38da421c46af5836", appliedIndex: 94, lease: 0xc982edab3fc8dn },
  { release: "132d54b1", hash: 3_449_737_042, history: "2449a1c494c5c75a", appliedIndex: 93, lease: 0x9a6a7aba66b1dn },
  { release: "f93a2427", hash: 3_738_754_379, history: "c67c615f0f16c700", appliedIndex: 93, lease: 0xe078ec2e6a2a3n },
  { release: "34bf4af3", hash: 1_776_862_221, history: "9526d29bafec4523", appliedIndex: 91, lease: 7n },
  { release: "87fa686a", hash: 4_128_913_888, history: "ce8136eb274e3a2b", appliedIndex: 90, lease: 7n },
  { release: "8c354dd6", hash: 295_785_110, history: "b4be28a0d57b36fe", appliedIndex: 90, lease: 7n },
] as const;
const REVISIONS = { hashRevision: 77, compactRevision: 56 };

const extracted = (release: Release, directory = directoryForTest()): string =>
  extractRecording(release, "cluster", directory);
const printed = async (...words: string[]): Promise<string> => (await succeed(quorate, ...words)).stdout;

test.for(FIXTURES)(
  "a member of $release has its history, keys, lease and users, and continues its audit log",
  SLOW,
  async ({ release, hash, history, appliedIndex, lease }) => {
    const cluster = await createForTest(1, (_place, _all, directory) => [
      "--name=r1",
      `--audit-log=${directory}/audit1.log`,
    ]);
    const [directory, member] = [extracted(release, cluster.directory), cluster.member(0)];
    renameSync(join(directory, "r1"), member.dataDir);
    expect(JSON.parse(await printed("inspect", "--json", member.dataDir)).members).toMatchObject([
      { damage: [], history: { id: history, origin: "founded" }, state: { appliedIndex, keys: 44 } },
    ]);
    const lines = readFileSync(`${directory}/audit1.log`, "utf8");
    await forceKeepingRevision(member.dataDir, "r1");
    await cluster.start();
    const client = cluster.client();
    expect(await client.hashKv()).toMatchObject({ hash, ...REVISIONS });
    expect((await client.unary(rpcs.LeaseLeaseLeases, {})).leases).toEqual([{ ID: lease }]);
    expect((await client.unary(rpcs.AuthUserGet, { name: "ann" })).roles).toEqual(["ops"]);
    expect((await client.unary(rpcs.AuthRoleGet, { role: "ops" })).perm).toMatchObject([
      { key: "/app/", rangeEnd: "/app0" },
    ]);
    await client.unary(rpcs.KVDeleteRange, { key: "/app/2" });
    await member.kill("SIGTERM");
    expect(readFileSync(`${directory}/audit1.log`, "utf8")).toContain(lines);
    const deletes = await printed("audit", "--deleted", ...[1, 2, 3].map((n) => `${directory}/audit${n}.log`));
    expect(deletes.match(/deleted .*/g)).toEqual(["deleted /app/1, /app/10, /app/11 and 8 more", "deleted /app/2"]);
  },
);

test.for(FIXTURES)("the archive of $release restores the same keys and history", SLOW, async ({ release, hash }) => {
  const directory = extracted(release);
  await printed("restore", `file://${directory}/archive`, `--data-dir=${directory}/new`, "--bump-revision=0");
  expect(JSON.parse(await printed("hashkv", `${directory}/new`, "-w", "json"))).toEqual({ hash, ...REVISIONS });
});

test.for(FIXTURES)("a large store starts from the key files of $release", SLOW, async ({ release }) => {
  const directory = extractRecording(release, "key-files", directoryForTest());
  const disk = await loadDisk(join(directory, "disk"));
  const read = new Set<string>();
  disk.before = ({ kind, path }) => void (kind === "read" && read.add(path.slice(-4)));
  const store = await openMemoryStore({ disk, directory: "/state", largeBytes: 0 });
  const { mvcc } = await restoreMvcc(store);
  expect(await hashKv(store, mvcc, 2, mvcc.compactRevision)).toBe(readJson(directory, "hash.json"));
  expect([read.has(".key"), read.has(".seg")]).toEqual([true, false]);
  await store.close();
});

function sealsIn(directory: string): string[] {
  const names = readdirSync(`${directory}/archive`, { recursive: true, encoding: "utf8" });
  return names
    .filter((name) => /seals.*_/.test(name))
    .map((name) => `${directory}/archive/${name}`)
    .sort();
}

test("the log of 132d54b1 has the digests that its seals name", async () => {
  const directory = extracted("132d54b1");
  const entries = (await lookAtWal(nodeDisk, `${directory}/r1/member/wal`, 0))?.content?.entries ?? [];
  const digests = new Map(entries.map((entry) => [entry.index, digestOf(entry)?.toString(16)]));
  const seals = sealsIn(directory).map((path) => basename(path));
  expect(seals).toHaveLength(22);
  for (const seal of seals) expect(digests.get(Number.parseInt(seal, 10))).toBe(seal.split("_")[3]);
});

test("the seals of 132d54b1 show that the last object is missing", SLOW, async () => {
  const directory = extracted("132d54b1");
  const verify = ["archive", "verify", `file://${directory}/archive`];
  expect(await printed(...verify)).toContain("82 of them compared");
  const logs = `${directory}/archive/${FIXTURES[1].history}/log`;
  rmSync(`${logs}/${readdirSync(logs).sort().at(-1)}`);
  expect(await run(quorate, verify)).toMatchObject({ code: 1, stderr: expect.stringContaining("revision 76") });
});

test.for([
  { release: "132d54b1", id: "id-ae123280b1694100" },
  { release: "f93a2427", id: "id-59e98ec690e692b2" },
  { release: "34bf4af3", id: "id-81c6de8d676002d9" },
  { release: "87fa686a", id: "id-43cdc62918c875e6" },
  { release: "8c354dd6", id: "id-144b2da8f9617dda" },
] as const)(
  "an archive of $release keeps its id and register when it is continued, and the last release reads it",
  SLOW,
  async ({ release, id }) => {
    const cluster = await createForTest(1, (_place, _all, directory) => [
      "--name=r1",
      "--force-new-cluster",
      `--archive=file://${directory}/archive`,
    ]);
    const directory = extracted(release, cluster.directory);
    const register = () => readdirSync(`${directory}/archive/.archive`);
    const before = register();
    renameSync(join(directory, "r1"), cluster.member(0).dataDir);
    await cluster.start();
    await cluster.client().put("after the upgrade", "x");
    await archived(cluster);
    await cluster.member(0).kill("SIGTERM");
    expect(register()).toEqual(expect.arrayContaining(before));
    expect(register().filter((name) => name.startsWith("id-"))).toEqual([id]);
    expect(cluster.member(0).log).not.toContain("could not read the notes");
    for (const program of [quorate, releasedCommand(LAST_RELEASE)]) {
      expect((await succeed(program, "archive", "verify", `file://${directory}/archive`)).stdout).toContain("Keys: 45");
    }
  },
);

const SINCE_0_6 = RELEASES.slice(RELEASES.indexOf("34bf4af3"));

test.for(SINCE_0_6)("a drill of %s stays away from the archive", SLOW, async (release) => {
  const cluster = await createForTest(1, (_place, _all, directory) => [`--archive=file://${directory}/archive`]);
  const [directory, member] = [extracted(release, cluster.directory), cluster.member(0)];
  renameSync(join(extractRecording(release, "drill", directory), "drill"), member.dataDir);
  const objects = () => readdirSync(`${directory}/archive`, { recursive: true }).sort();
  const before = objects();
  await cluster.start();
  expect(member.log).toContain("this member has the data of a drill");
  expect(await cluster.client().text("/app/21")).toBe("changed 21");
  await cluster.client().put("during the drill", "x");
  await member.kill("SIGTERM");
  expect(objects()).toEqual(before);
});

test.for(SINCE_0_6)("the archive's heartbeat of %s says how long a cluster may be quiet", SLOW, async (release) => {
  const place = parseArchiveUrl(`file://${extractRecording(release, "heartbeat", directoryForTest())}`);
  const archive = new ThreadedArchive({ place, recipients: [], identities: [] });
  onTestFinished(() => archive.close());
  expect(await readHeartbeat(archive)).toMatchObject({ quietMs: 13_000 });
});

const SINCE_0_8 = RELEASES.slice(RELEASES.indexOf("8c354dd6"));

async function startWith(release: Release, recording: Recording, name: string) {
  const cluster = await createForTest(1);
  renameSync(join(extractRecording(release, recording, cluster.directory), name), cluster.member(0).dataDir);
  await cluster.start();
  return cluster.client();
}

test.for(SINCE_0_8.flatMap((release) => ["forced", "restored", "unstarted"].map((name) => ({ release, name }))))(
  "the recovered data of $release keeps its key and its raised revision: $name",
  SLOW,
  async ({ release, name }) => {
    const client = await startWith(release, "recoveries", name);
    expect(await client.text("key")).toBe("value");
    expect((await client.put("later", "x")).header?.revision).toBeGreaterThan(2 ** 32);
  },
);

test.for(SINCE_0_8)("a lease counts from the checkpoint that %s has stored", SLOW, async (release) => {
  const client = await startWith(release, "checkpoint", "checkpoint");
  const { TTL, grantedTTL } = await client.unary(rpcs.LeaseLeaseTimeToLive, { ID: 7n });
  expect(grantedTTL).toBe(86_400);
  expect(TTL).toBeGreaterThan(85_000);
  expect(TTL).toBeLessThan(86_200);
});
