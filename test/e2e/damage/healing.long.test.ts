import { cp, mkdir, mkdtemp, readdir, readFile, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { expectSameKeys } from "../../support/agreement.ts";
import { type Cluster, MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { freePort } from "../../support/ports.ts";
import { enableAuth, memberIdOf } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { changeLargest, changeValue, filesIn, walOf } from "./damage.ts";

const FLAGS = ["--wal-segment-bytes=1048576", "--heartbeat-interval=50", "--election-timeout=500"];

let cluster: Cluster;
const commands: MemberProcess[] = [];
afterEach(async () => {
  await Promise.all(commands.splice(0).map((command) => command.kill()));
  await cluster?.destroy();
});

/** Runs `quorate heal` with the flags of the member. */
function healOnce({ name, dataDir, clientPort, peerPort, flags }: MemberProcess): MemberProcess {
  const command = new MemberProcess(name, dataDir, clientPort, peerPort, ["heal", ...flags], quorate);
  command.start();
  commands.push(command);
  return command;
}

/** Stops the member, and destroys the end of its log, which no copy can replace. Returns the damaged file and its content. */
async function damageLog(member: MemberProcess): Promise<{ readonly path: string; readonly content: Buffer }> {
  await member.kill("SIGTERM");
  const [path] = await filesIn(walOf(member), /\.wal$/);
  await changeLargest([path], (file, used) => file.fill(0x55, used >> 1, used));
  return { path, content: await readFile(path) };
}

test("without the flag, the error names the command, which heals once and needs no user", async () => {
  cluster = await startCluster(3, FLAGS);
  const member = cluster.member(0);
  const client = cluster.client(member);
  await client.put("key", "value");
  await enableAuth(client);

  const tooEarly = healOnce(member);
  expect(await tooEarly.exited()).toMatchObject({ code: 1 });
  expect(await readdir(member.dataDir)).toEqual(["member"]);

  const { path, content } = await damageLog(member);
  expect(await member.failToStart()).toContain("quorate heal");

  expect(await healOnce(member).exited()).toMatchObject({ code: 0 });
  expect((await readFile(path.replace("/member/", "/damaged-1/member/"))).equals(content)).toBe(true);
  member.start();
  await cluster.ready();
  await client.login("root", "secret");
  expect((await client.range({ key: "key" })).count).toBe(1);
});

test("a member that was part of the only majority for a write waits for the other member that has it", async () => {
  cluster = await startCluster(3, [...FLAGS, "--heal"]);
  const holder = await cluster.leader();
  const [victim, behind] = (await cluster.followers()) as [MemberProcess, MemberProcess];
  // Only the log of `behind` will show that the victim has run.
  await cluster.killSynced(behind);
  await cluster.client(holder).put("key", "value");
  await Promise.all([holder.kill(), victim.kill()]);
  await rm(victim.dataDir, { recursive: true });

  // Nobody answers, so it starts as an initial member of a new cluster. It learns of its former life later.
  victim.start();
  await victim.logged("joined the cluster's peers");
  behind.start();
  await victim.logged("it has no leader");
  expect(behind.log).not.toContain("elected leader");

  holder.start();
  await cluster.ready();
  expect((await cluster.client(victim).range({ key: "key" })).count).toBe(1);
  await expectSameKeys(cluster);
});

test("a store that differs and may have the only copy of a change is replaced only with consent", async () => {
  cluster = await startCluster(3, [...FLAGS, "--heal", "--corrupt-check-time=1s"]);
  const member = await cluster.follower();
  await cluster.client(member).put("key", "the last value");
  await member.kill("SIGTERM");
  await changeValue(member, "the last value");
  member.start();
  await member.logged("it may have the last copy of some data");
  await until("it runs again", () => /last copy.*ready to serve/s.test(member.log));
  await member.kill("SIGTERM");
  const heal = (...flags: string[]) => run(quorate, ["heal", ...member.flags, "--heal=false", ...flags]);
  expect(await heal()).toMatchObject({ code: 1, stderr: expect.stringMatching(/Loss: .* --discard-own-data\n/s) });
  expect(await readdir(member.dataDir)).toEqual(["member"]);

  expect(await heal("--discard-own-data")).toMatchObject({ code: 0 });
  expect((await cluster.client(await cluster.leader()).unary(rpcs.MaintenanceAlarm, {})).alarms).toEqual([]);
});

test("a member heals under a leader that is an etcd, but not from one", async () => {
  cluster = await startCluster(3, [], [etcdBinary, quorate, quorate]);
  const [etcd, donor, member] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  await cluster.client(etcd).put("key", "value");
  await Promise.all([donor.kill(), member.kill()]);
  await rm(member.dataDir, { recursive: true });
  const command = healOnce(member);
  await command.logged("it is an etcd, which cannot heal others");
  command.signal("SIGSTOP");

  await cluster.start([donor]);
  const targetID = await memberIdOf(cluster.client(etcd));
  await cluster.client(await cluster.leader()).unary(rpcs.MaintenanceMoveLeader, { targetID });
  command.signal("SIGCONT");
  expect(await command.exited()).toMatchObject({ code: 0 });
  await cluster.start([member]);
  expect((await cluster.client(member).range({ key: "key" })).count).toBe(1);
});

test("with --endpoints, a member takes the store of an etcd, also without a quorum", async () => {
  cluster = await startCluster(2, [], [etcdBinary, quorate]);
  const [etcd, member] = cluster.members as [MemberProcess, MemberProcess];
  await cluster.client(etcd).put("key", "value");
  await member.kill();
  await rm(join(member.dataDir, "member", "state"), { recursive: true });
  const healed = await run(quorate, ["heal", ...member.flags, `--endpoints=${etcd.endpoint}`]);
  expect(healed.code, healed.stderr).toBe(0);
  expect(healed.stderr).toContain(`"from":"${etcd.endpoint}"`);
  await cluster.start([member]);
  expect(await cluster.client(member).text("key")).toBe("value");
});

test("two damaged members of three wait and change nothing", async () => {
  cluster = await startCluster(3, [...FLAGS, "--heal"]);
  const [damaged, empty] = [cluster.member(0), cluster.member(1)];
  const { path, content } = await damageLog(damaged);
  await empty.kill();
  await rm(empty.dataDir, { recursive: true });
  for (const member of [damaged, empty]) member.start();
  for (const member of [damaged, empty]) await member.logged("it has no leader");

  for (const member of [damaged, empty]) expect(await member.kill("SIGTERM")).toMatchObject({ signal: "SIGTERM" });
  expect((await readFile(path)).equals(content)).toBe(true);
  expect(await readdir(damaged.dataDir)).toEqual(["member"]);
  expect(await readdir(cluster.directory)).not.toContain(empty.name);
});

test("a member that waits to heal is alive and not ready, and has its metrics again when it has healed", async () => {
  cluster = await startCluster(3, FLAGS);
  const url = `http://127.0.0.1:${await freePort()}`;
  const ask = async (path: string) => {
    const response = await fetch(`${url}${path}`);
    return `${response.status} ${await response.text()}`;
  };
  await damageLog(cluster.member(0));
  await cluster.member(1).kill();
  const member = cluster.member(0).variant(["--heal", `--listen-metrics-urls=${url}`]);
  commands.push(member);
  member.start();
  await member.logged("a majority of the voters must work without this member");
  expect(await Promise.all(["/livez?verbose", "/readyz", "/health", "/version"].map(ask))).toEqual([
    "200 ok\n",
    "503 the member is healing\n",
    '503 {"health":"false","reason":"the member is healing"}\n',
    "404 404 page not found\n",
  ]);
  expect(await ask("/metrics")).toBe("503 the member is healing\n");

  cluster.member(1).start();
  await member.logged("ready to serve client requests");
  expect(await ask("/readyz")).toBe("200 ok\n");
  expect(await ask("/metrics")).toMatch(/^etcd_server_has_leader 1$/m);
});

test("a member with the log of another one is told which settings to check", async () => {
  cluster = await startCluster(3, FLAGS);
  const [member, other] = [cluster.member(0), cluster.member(1)];
  await Promise.all([member.kill("SIGTERM"), other.kill("SIGTERM")]);
  await rm(member.dataDir, { recursive: true });
  await cp(other.dataDir, member.dataDir, { recursive: true });
  other.start();
  const command = healOnce(member);
  await command.logged("has the data of the member m2, which m1 gives up. Check --data-dir");
  expect([(await command.exited()).code, await readdir(member.dataDir)]).toEqual([1, ["member"]]);
});

test("quorate heal --help describes the command", async () => {
  const { code, stdout } = await run(quorate, ["heal", "--help"]);
  expect([code, stdout.split("\n")[0]]).toEqual([0, "Usage: quorate heal [flags]"]);
});

test("a member of two waits, and stops healing after ten copies", async () => {
  cluster = await startCluster(2, [...FLAGS, "--heal"]);
  const member = cluster.member(0);
  await damageLog(member);
  member.start();
  await member.logged("the cluster has no majority without member");
  await cluster.member(1).logged("refused with 503: the member is healing");
  await member.kill();

  for (let n = 1; n <= 10; n++) await mkdir(join(member.dataDir, `damaged-${n}`));
  expect(await member.failToStart()).toContain("it has 10 directories damaged-N");
});

test("the only member keeps its damaged data", async () => {
  cluster = await startCluster(1, [...FLAGS, "--heal"]);
  const member = cluster.member(0);
  const { path, content } = await damageLog(member);
  expect(await member.failToStart()).toContain("--initial-cluster names no other member");
  expect((await readFile(path)).equals(content)).toBe(true);
});

test.runIf(process.platform === "linux")("a log that is linked to another disk is set aside on that disk", async () => {
  cluster = await startCluster(3, FLAGS);
  const member = cluster.member(0);
  await cluster.client(member).put("key", "value");
  await damageLog(member);
  const elsewhere = await mkdtemp("/dev/shm/quorate-log-");
  try {
    await cp(walOf(member), elsewhere, { recursive: true });
    await rm(walOf(member), { recursive: true });
    await symlink(elsewhere, walOf(member));
    expect(await healOnce(member).exited()).toMatchObject({ code: 0 });
    expect(await readdir(join(elsewhere, "damaged-1"))).toContainEqual(expect.stringMatching(/\.wal$/));
    member.start();
    await cluster.ready();
    await expectSameKeys(cluster);
  } finally {
    await rm(elsewhere, { recursive: true });
  }
});
