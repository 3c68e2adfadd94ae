/** Repairs that need no leader, and second faults during a repair. */
import { open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { hexId } from "../../../src/api/ids.ts";
import { createProgress } from "../../../src/platform/logging/progress.ts";
import { accessOf, Session } from "../../../src/tools/cli/connection/session.ts";
import { Flags } from "../../../src/tools/cli/flags.ts";
import { openSource } from "../../../src/tools/cli/repair/heal/rebuild-source.ts";
import { globalFlags } from "../../../src/tools/cli/shared-flags.ts";
import { Input } from "../../../src/tools/cli/terminal/input.ts";
import { noise } from "../../storage/store-fixtures.ts";
import { expectSameKeys, reconnecting } from "../../support/agreement.ts";
import { type Cluster, MemberProcess, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { createRandom } from "../../support/random.ts";
import { compactAll, PATIENCE, putOp } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { filesIn, stateOf, tableOf, walOf } from "./damage.ts";

const FLAGS = [
  "--wal-segment-bytes=1048576",
  "--heartbeat-interval=50",
  "--election-timeout=500",
  "--backend-batch-interval=20ms",
];
const random = createRandom(1);

async function fill(cluster: Cluster, prefix: string, count: number, valueBytes = 256): Promise<void> {
  for (let from = 0; from < count; from += 100) {
    const success = Array.from({ length: 100 }, (_, i) =>
      putOp(`${prefix}${from + i}`, { value: noise(random, valueBytes) }),
    );
    await reconnecting(() => cluster.client().unary(rpcs.KVTxn, { success }, PATIENCE));
  }
  await expectSameKeys(cluster);
}

async function flip(path: string, at: number): Promise<void> {
  const [file, byte] = [await open(path, "r+"), Buffer.alloc(1)];
  await file.read(byte, 0, 1, at);
  await file.write(byte.fill(byte.readUInt8() ^ (1 << (at % 8))), 0, 1, at);
  await file.close();
}

/** Waits until the first segment has grown well beyond this offset. */
async function flipInStore(member: MemberProcess, at: number): Promise<void> {
  const path = `${stateOf(member)}/000001.seg`;
  await until("the store is flushed", async () => ((await stat(path).catch(() => undefined))?.size ?? 0) > at + 10_000);
  await flip(path, at);
}

/** The member as `heal --endpoints` reaches it. */
async function sourceAt({ endpoint }: MemberProcess) {
  const flags = new Flags(globalFlags);
  const deps = { input: new Input(() => process.stdin, expect.fail), log: createProgress(expect.fail, () => 0).log };
  const session = new Session(flags, deps);
  onTestFinished(() => session.close());
  return await openSource(session, endpoint, await accessOf(flags, deps, ""), expect.fail);
}

const stopAll = ({ members }: Cluster) => Promise.all(members.map((member) => member.kill("SIGTERM")));
const hashesOf = ({ clients }: Cluster) =>
  Promise.all(
    clients.map(async (client) => (await reconnecting(() => client.unary(rpcs.MaintenanceHashKV, {}, PATIENCE))).hash),
  );
const metric = async ({ endpoint }: MemberProcess, name: string): Promise<number> =>
  Number(new RegExp(`^${name} (.*)$`, "m").exec(await (await fetch(`http://${endpoint}/metrics`)).text())?.[1]);

test("three members with 30 MB and ten flipped bits each repair each other", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--heal"]);
  await fill(cluster, "key", 10_000, 3_000);
  const before = await hashesOf(cluster);
  await stopAll(cluster);
  for (const member of cluster.members) {
    const paths = await filesIn(stateOf(member), /\.seg$/);
    for (let bit = 0; bit < 10; bit++) {
      const path = paths[bit % paths.length] as string;
      await flip(path, random.below((await stat(path)).size));
    }
  }
  await cluster.start();
  for (const { log } of cluster.members) expect(log).toContain("healed this member");
  expect(await hashesOf(cluster)).toEqual(before);
  await cluster.client().put("after", "repair");
});

test("three members with a zeroed sector in each log and each store repair each other", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--heal"]);
  await fill(cluster, "key", 2_000);
  const before = await hashesOf(cluster);
  await stopAll(cluster);
  for (const [i, member] of cluster.members.entries()) {
    for (const [path] of [await filesIn(walOf(member), /\.wal$/), await filesIn(stateOf(member), /\.seg$/)]) {
      const file = await open(path, "r+");
      await file.write(Buffer.alloc(4096), 0, 4096, (i + 1) * 32 * 4096);
      await file.close();
    }
  }
  await cluster.start();
  expect(await hashesOf(cluster)).toEqual(before);
});

test("a single member starts with a flipped bit in compacted revisions, and removes it", async () => {
  const cluster = await startForTest(1, FLAGS);
  const member = cluster.member(0);
  await fill(cluster, "old", 200);
  await fill(cluster, "live", 2_000);
  await cluster.client().unary(rpcs.KVDeleteRange, { key: "old", rangeEnd: "ole" });
  await compactAll(cluster.client());
  const before = await hashesOf(cluster);
  await stopAll(cluster);
  await flipInStore(member, 10_000);
  await cluster.start();
  await member.logged("repaired damaged data");
  expect(await hashesOf(cluster)).toEqual(before);
  expect(await readdir(stateOf(member))).not.toContain("000001.seg");
});

test("the scrub finds and repairs damage on all members while they run, and strangers get no copies", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--scrub-interval=200ms"]);
  await fill(cluster, "key", 1_000);
  const before = await hashesOf(cluster);
  for (const [i, member] of cluster.members.entries()) await flipInStore(member, (i + 1) * 50_000);
  for (const member of cluster.members) {
    await member.logged("repaired damaged data");
    expect(await metric(member, "quorate_damaged_blocks")).toBe(0);
    await until("a pass has ended", async () => (await metric(member, "quorate_scrub_passes_total")) > 0);
    expect(await metric(member, "quorate_scrub_progress_ratio")).toBeGreaterThan(0);
  }
  expect(await hashesOf(cluster)).toEqual(before);
  const clusterId = hexId((await cluster.client().status()).header?.clusterId ?? 0n);
  const answer = await fetch(
    `http://127.0.0.1:${cluster.member(0).peerPort}/quorate/copies/${clusterId}/${"0".repeat(28)}`,
  );
  expect([answer.status, await answer.text()]).toEqual([404, "no member has this ticket\n"]);
});

test("a member whose scrub finds damage in the log restarts for the repair only when the majority can spare it", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--heal", "--scrub-interval=200ms"]);
  const [member, absent] = [cluster.member(0), cluster.member(1)];
  await fill(cluster, "key", 500);
  await absent.kill("SIGTERM");
  await member.logged("peer became inactive");
  const [path] = await filesIn(walOf(member), /\.wal$/);
  await flip(path, (await readFile(path)).indexOf("key150"));
  await member.logged("cannot repair damaged data yet");
  expect(await metric(member, "quorate_damaged_blocks")).toBe(1);
  await reconnecting(() => cluster.client(member).put("still", "writable"));
  absent.start();
  await until("it serves again", () => /healed this member.*ready to serve/s.test(member.log));
  await cluster.ready();
  await expectSameKeys(cluster);
});

test("a leader that meets damage in the entries that a follower needs goes on, and sends a snapshot", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--scrub-interval=0", "--snapshot-catchup-entries=1"]);
  const behind = await cluster.follower();
  const others = cluster.others(behind);
  await behind.kill("SIGTERM");
  for (let i = 0; i < 30; i++) await reconnecting(() => cluster.client(others[0]).put(`missed${i}`, "x".repeat(1_000)));
  await cluster.restart(others, "SIGTERM");
  for (const other of others) {
    const [path] = await filesIn(walOf(other), /\.wal$/);
    await flip(path, (await readFile(path)).indexOf("missed5"));
  }
  await cluster.start([behind]);
  await expectSameKeys(cluster);
  expect(others.map(({ log }) => log).join()).toContain("found damaged data");
  expect(others.map(({ running }) => running)).toEqual([true, true]);
});

test("heal --endpoints gets the data compressed, so it needs no room for the uncompressed values", async () => {
  const cluster = await startForTest(1, FLAGS);
  for (let i = 0; i < 10; i++) await cluster.client().put(`key${i}`, "text ".repeat(200_000));
  await compactAll(cluster.client());
  const source = await sourceAt(cluster.member(0));
  let bytes = 0;
  for await (const { length } of source.fetch(undefined)) bytes += length;
  expect(bytes / (await cluster.client().status()).dbSize).toBeCloseTo(1, 0);
  expect(bytes).toBeLessThan(1e6);
});

test("donors that find damage while they send their state go on, and the member heals", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--heal", "--scrub-interval=0", "--corrupt-check-time=0"]);
  const [empty, ...donors] = cluster.members as [MemberProcess, ...MemberProcess[]];
  await fill(cluster, "key", 1_000);
  await empty.kill("SIGTERM");
  await rm(empty.dataDir, { recursive: true });
  for (const [i, donor] of donors.entries()) await flipInStore(donor, (i + 1) * 50_000);
  await cluster.start([empty]);
  expect(donors.map(({ running }) => running)).toEqual([true, true]);
  expect(donors.map(({ log }) => log).join()).toContain("repaired damaged data");
  expect((await cluster.client(empty).range({ key: "key", rangeEnd: "kez" })).kvs).toHaveLength(1_000);
});

test.each(["heal", "heal --endpoints"])(
  "%s takes the store of a member without a leader, and keeps the last write",
  async (command) => {
    const cluster = await startForTest(3, FLAGS);
    const [member, lost, behind] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    await fill(cluster, "key", 100);
    await behind.kill("SIGTERM");
    await reconnecting(() => cluster.client(member).put("last", "acknowledged"));
    await Promise.all([member.kill(), lost.kill()]);
    await rm(tableOf(member), { recursive: true });
    behind.start();
    await behind.logged("joined the cluster's peers");
    const chosen = command === "heal" ? [] : [`--endpoints=${behind.endpoint}`];
    // Nobody can log in without a leader, and this cluster needs no login.
    const env = { ETCDCTL_USER: "root:secret" };
    expect(await run(quorate, ["heal", ...member.flags, ...chosen], { env })).toMatchObject({ code: 0 });
    await cluster.start([member]);
    expect(await cluster.client(member).text("last")).toBe("acknowledged");
  },
);

test("a member that has healed an empty disk has the timeline at once, and can repair the others", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--heal"]);
  const [healed, ...others] = cluster.members as [MemberProcess, ...MemberProcess[]];
  await fill(cluster, "key", 100);
  const before = await hashesOf(cluster);
  await healed.kill("SIGTERM");
  await rm(healed.dataDir, { recursive: true });
  expect(await run(quorate, ["heal", ...healed.flags])).toMatchObject({ code: 0 });
  await stopAll(cluster);
  for (const other of others) await rm(tableOf(other), { recursive: true });
  await cluster.start();
  expect(await hashesOf(cluster)).toEqual(before);
});

test("members without their tables give the revisions that the only member with a table lacks", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--heal"]);
  await fill(cluster, "key", 100);
  const before = await hashesOf(cluster);
  await stopAll(cluster);
  await flipInStore(cluster.member(0), 100);
  for (const other of cluster.members.slice(1)) await rm(tableOf(other), { recursive: true });
  await cluster.start();
  expect(await hashesOf(cluster)).toEqual(before);
});

test("an empty member waits for others that heal", async () => {
  const cluster = await startForTest(3, [...FLAGS, "--heal"]);
  const [former, damaged, late] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  await fill(cluster, "key", 100);
  await stopAll(cluster);
  await rm(former.dataDir, { recursive: true });
  await flipInStore(damaged, 100);
  const empty = cluster.replace(former, former.variant(["--initial-cluster-state=existing"]));
  for (const member of [damaged, empty]) {
    member.start();
    await member.logged("cannot heal yet");
  }
  await cluster.start([late]);
  await cluster.ready([...cluster.members]);
  await expectSameKeys(cluster);
});

test("a log carries its timeline: it heals without a leader, and is refused next to data of another one", async () => {
  const cluster = await startForTest(2, [...FLAGS, "--heal"]);
  const member = cluster.member(0);
  await fill(cluster, "key", 100);
  await stopAll(cluster);
  for (const path of [tableOf(member), `${member.dataDir}/member/history`]) await rm(path, { recursive: true });
  await cluster.start();
  await stopAll(cluster);

  await rename(walOf(member), `${cluster.directory}/former-log`);
  for (const { dataDir } of cluster.members) await rm(dataDir, { recursive: true });
  await cluster.start();
  await stopAll(cluster);
  await rm(walOf(member), { recursive: true });
  await rename(`${cluster.directory}/former-log`, walOf(member));
  expect(await member.failToStart()).toContain("has another history");
  expect((await run(quorate, ["inspect", "--json", member.dataDir])).stdout).toContain("has another history");
});

test("a hash or a backup that meets damage says so, and succeeds after the repair", async () => {
  const cluster = await startForTest(2, [...FLAGS, "--scrub-interval=0"]);
  const member = cluster.member(0);
  await fill(cluster, "key", 100);
  const before = await hashesOf(cluster);
  await cluster.member(1).kill();
  await flipInStore(member, 100);
  await expect(cluster.client().unary(rpcs.MaintenanceHashKV, {})).rejects.toThrow("has damaged data");
  const saved = await run(quorate, [
    "snapshot",
    "save",
    `${cluster.directory}/backup`,
    "--consistency=s",
    `--endpoints=${member.endpoint}`,
  ]);
  expect(saved.stderr).toContain("has damaged data");
  await cluster.start([cluster.member(1)]);
  await member.logged("repaired damaged data");
  expect(await hashesOf(cluster)).toEqual(before);
});

test("neither heal --endpoints nor --heal takes the data of another timeline by itself", async () => {
  const cluster = await startForTest(3, FLAGS);
  const [old, ...initialMembers] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  await fill(cluster, "key", 100);
  await stopAll(cluster);
  for (const { dataDir } of initialMembers) await rm(dataDir, { recursive: true });
  await cluster.start(initialMembers);
  await flipInStore(old, 100);
  const source = await sourceAt(initialMembers[0]);
  await expect(source.fetch("0123456789abcdef")[Symbol.asyncIterator]().next()).rejects.toThrow("it has the timeline");
  const words = ["heal", ...old.flags, `--endpoints=${initialMembers[0].endpoint}`];
  const command = new MemberProcess(old.name, old.dataDir, old.clientPort, old.peerPort, words, quorate);
  onTestFinished(async () => void (await command.kill()));
  command.start();
  await command.logged("lacks the later writes of this member");
  await command.kill();
  const healing = cluster.replace(old, old.variant(["--heal"]));
  healing.start();
  await healing.logged("it has the timeline");
  expect(await readdir(old.dataDir)).toEqual(["member"]);
});
