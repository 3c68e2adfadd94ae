/** The archive after the mistakes of operators and stores. */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { joinCluster, loseDisk, readiness } from "../../e2e/membership/join-cluster.ts";
import { reconnecting } from "../../support/agreement.ts";
import { type Cluster, type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";
import { until } from "../../support/until.ts";
import { archived } from "./disaster.ts";
import { directoryPlace, scratch } from "./places.ts";

const RIVAL = "another cluster has written to the archive";
const VERIFIED = "verified the archive";
const SLOW = { timeout: 400_000 };

async function openPlace() {
  const { url, path } = await directoryPlace();
  const files = (part = "") =>
    (readdirSync(path, { recursive: true }) as string[])
      .map((name) => join(path, name))
      .filter((name) => name.includes(part))
      .sort();
  return {
    url,
    path,
    files,
    flags: [`--archive=${url}`, "--archive-interval=100ms"],
    restore: (...words: string[]) => run(quorate, ["restore", url, `--data-dir=${scratch()}/new`, ...words]),
    histories: async () => JSON.parse((await run(quorate, ["archive", "list", url, "--json"])).stdout),
    choose: (timeline: string) => run(quorate, ["archive", "choose", url, `--timeline=${timeline}`]),
  };
}

async function started(...settings: Parameters<typeof startCluster>): Promise<Cluster> {
  const cluster = await startCluster(...settings);
  onTestFinished(() => cluster.destroy());
  await archived(cluster);
  return cluster;
}

async function put(cluster: Cluster, key: string) {
  const { header } = await reconnecting(async () => cluster.client(await cluster.leader()).put(key, "value"));
  await archived(cluster);
  return header?.revision;
}

async function lead(cluster: Cluster, member: MemberProcess): Promise<void> {
  await reconnecting(async () => {
    const targetID = (await cluster.client(member).unary(rpcs.MaintenanceStatus, {})).header?.memberId ?? 0n;
    await cluster.client(await cluster.leader()).unary(rpcs.MaintenanceMoveLeader, { targetID });
  });
}

async function lone(flags: readonly string[]) {
  const joined = await joinCluster(1);
  const member = joined.start(1, [...flags, "--archive-restore"]);
  await joined.cluster.ready([member]);
  return { ...joined, member };
}

test("staging on the URL of idle production is noticed, and initial members wait for a choice", SLOW, async () => {
  const place = await openPlace();
  const production = await lone(place.flags);
  await put(production.cluster, "key");
  const staging = await lone(place.flags);
  await put(staging.cluster, "of staging");
  for (const { member } of [production, staging]) await member.logged(RIVAL);
  await loseDisk(production.member, staging.member);
  production.member.start();
  await readiness(production.member, /do not continue each other.*archive choose/);
  const [{ history }, { parent }] = await place.histories();
  expect(parent.history).toBe(history);
  await place.choose(history);
  await production.expectKey(production.member);
  expect(await production.cluster.client().text("of staging")).toBeUndefined();
  await production.member.logged(VERIFIED);
  expect(production.member.log).not.toContain(RIVAL);
});

test("drills change nothing, and a read-only cluster is never bootstrapped empty", SLOW, async () => {
  const place = await openPlace();
  const drill = await joinCluster(1);
  const member = drill.start(1, [...place.flags, "--archive-restore", "--archive-read-only"]);
  await readiness(member, /so is the archive/);
  await member.kill();
  expect(place.files()).toEqual([]);
  const cluster = await started(1, place.flags);
  await put(cluster, "key");
  await cluster.member(0).kill("SIGTERM");
  const stamps = () => place.files().map((path) => [path, statSync(path).mtimeMs]);
  const before = stamps();
  member.start();
  await drill.expectKey(member);
  await drill.cluster.client().put("of the drill", "v");
  await member.kill("SIGTERM");
  expect(await run(quorate, ["archive", "verify", place.url])).toMatchObject({ code: 0 });
  expect(stamps()).toEqual(before);
});

test("a cluster that was rolled back while its archive is away serves, and continues in a branch", SLOW, async () => {
  const place = await openPlace();
  const cluster = await started(1, place.flags);
  const [member, copy] = [cluster.member(0), `${scratch()}/copy`];
  await member.kill("SIGTERM");
  cpSync(member.dataDir, copy, { recursive: true });
  await cluster.start();
  for (const key of "ab") await put(cluster, key);
  await loseDisk(member);
  cpSync(copy, member.dataDir, { recursive: true });
  renameSync(place.path, `${place.path}.away`);
  await cluster.start();
  renameSync(`${place.path}.away`, place.path);
  await member.logged(RIVAL);
  expect(member.log).toContain("older copies of their data");
  for (const key of "uvwxy") await put(cluster, key);
  await cluster.restart([member]);
  await put(cluster, "z");
  const [original, branch, ...more] = await place.histories();
  expect([branch.parent.history, branch.parent.index > 0, more]).toEqual([original.history, true, []]);
  expect((await place.restore()).stderr).toContain("do not continue each other");
  expect((await place.restore(`--timeline=${original.history}`)).stdout).toContain("2 keys");
  await place.choose(branch.history);
  expect((await place.restore()).stdout).toContain("6 keys");

  const partial = await openPlace();
  for (const name of [".archive", original.history])
    cpSync(join(place.path, name), join(partial.path, name), { recursive: true });
  expect((await partial.restore()).stderr).toContain(`has lost the objects of timeline ${branch.history}`);

  rmSync(join(place.path, original.history), { recursive: true });
  await put(cluster, "after the deletion");
  await cluster.restart([member]);
  await put(cluster, "key");
  expect(await place.histories()).toMatchObject([{ history: branch.history }]);
  expect((await place.restore()).stdout).toContain("8 keys");
  await loseDisk(member);
  const next = await lone(place.flags);
  await next.expectKey(next.member);
  await put(next.cluster, "of the next cluster");
  expect((await place.restore()).stdout).toContain("9 keys");
});

test(
  "force-new-cluster can give up the writes that only the archive has, and its cluster is the one to restore",
  SLOW,
  async () => {
    const place = await openPlace();
    const { cluster, startThree, joinFlags, expectKey } = await joinCluster();
    const members = await startThree(place.flags);
    const [first, second, survivor] = members;
    await expectKey(survivor);
    await survivor.kill("SIGTERM");
    await put(cluster, "lost");
    await loseDisk(first, second);
    for (const member of members) member.start();
    for (const member of [first, second]) await readiness(member, /has no leader/);
    const force = (...words: string[]) => run(quorate, ["force-new-cluster", ...joinFlags, ...place.flags, ...words]);
    expect((await force("--skip-archived-writes")).stdout).toContain("Warning: the archive has");
    await expectKey(...members);
    for (const key of "ab") await put(cluster, key);
    expect(survivor.log).toContain("the archive has writes that the forced cluster lacks");
    expect((await place.restore()).stdout).toContain("3 keys");
  },
);

test("force-new-cluster applies encrypted writes once the command and the member have the key", SLOW, async () => {
  const place = await openPlace();
  const [identity, keyFile] = [await generateIdentity(), `${scratch()}/key`];
  writeFileSync(keyFile, identity, { mode: 0o600 });
  const withKey = `--archive-identity-file=${keyFile}`;
  const { cluster, startThree, joinFlags, expectKey } = await joinCluster();
  const members = await startThree([...place.flags, `--archive-recipient=${await identityToRecipient(identity)}`]);
  const [first, second, survivor] = members;
  await expectKey(survivor);
  await survivor.kill("SIGTERM");
  await put(cluster, "late");
  await loseDisk(first, second);
  for (const member of members) member.start();
  for (const member of [first, second]) await readiness(member, /has no leader/);
  const force = (...words: string[]) => run(quorate, ["force-new-cluster", ...joinFlags, ...place.flags, ...words]);
  expect((await force("--confirm-lost")).stderr).toMatch(/need --archive-identity-file.*nothing was changed/s);
  expect((await force(withKey)).stderr).toMatch(/refuses: it cannot apply.*nothing was changed/);
  await survivor.kill("SIGTERM");
  const keyed = cluster.replace(survivor, survivor.variant([withKey]));
  keyed.start();
  await keyed.logged("joined the cluster's peers");
  expect(await force(withKey)).toMatchObject({ code: 0 });
  expect(await reconnecting(() => cluster.client(keyed).text("late"))).toBeDefined();
});

test("members with directories of their own say so, and restore none of them", SLOW, async () => {
  const places = [await openPlace(), await openPlace(), await openPlace()];
  const { cluster, start } = await joinCluster();
  const members = places.map(({ flags }, at) => start(at + 1, [...flags, "--archive-restore"]));
  await cluster.ready(members);
  for (const at of [0, 1]) {
    await lead(cluster, cluster.member(at));
    await put(cluster, `under ${at}`);
  }
  await cluster.member(2).logged("does not see what the leader has archived");
  await loseDisk(...members);
  for (const member of members) member.start();
  for (const member of members) await readiness(member, /give all of them the newest archive/);
});

test.each([true, false])(
  "a follower finds a damaged base, and the leader replaces it (replay: %s)",
  SLOW,
  async (isPlain) => {
    const place = await openPlace();
    const keys = isPlain ? [] : [`--archive-recipient=${await identityToRecipient(await generateIdentity())}`];
    const cluster = await started(3, [...place.flags, ...keys, "--archive-retention=4s"]);
    await put(cluster, "key");
    const leader = await cluster.leader();
    await until("one base has all", () => place.files("/base/").length === 1 && place.files("/log/").length === 0);
    const [damaged = ""] = place.files("/base/");
    truncateSync(damaged, 100);
    await leader.logged("the verification of the archive has failed");
    await until("the base is replaced", () => !place.files("/base/").includes(damaged));
    const { verifier, replayed } = JSON.parse(leader.log.split("\n").findLast((line) => line.includes(VERIFIED)) ?? "");
    const { header } = await cluster.client(leader).unary(rpcs.MaintenanceStatus, {});
    expect([BigInt(`0x${verifier}`) === header?.memberId, replayed]).toEqual([false, isPlain]);
    if (isPlain) expect((await place.restore()).stdout).toContain("1 key");
  },
);

test("a verification finds a hole before the newest base", SLOW, async () => {
  const place = await openPlace();
  const cluster = await started(1, [...place.flags, "--archive-retention=10s"]);
  const member = cluster.member(0);
  for (const key of "ab") await put(cluster, key);
  await until("a second base", () => place.files("/base/").length > 1);
  await member.kill("SIGTERM");
  rmSync(place.files("/log/")[0] ?? "");
  const next = cluster.replace(member, member.variant(["--archive-retention=1h"]));
  await cluster.start();
  await next.logged("is missing or damaged");
  await next.logged(VERIFIED);
});

test(
  "a leader without a recipient uploads nothing into an encrypted archive, and one with another begins with a base",
  SLOW,
  async () => {
    const place = await openPlace();
    const recipient = `--archive-recipient=${await identityToRecipient(await generateIdentity())}`;
    const cluster = await started(1, [...place.flags, recipient]);
    await cluster.member(0).kill();
    const member = cluster.replace(cluster.member(0), cluster.member(0).variant(["--archive-recipient="]));
    await cluster.start();
    await member.logged("could not archive");
    await member.kill("SIGTERM");
    expect(member.log).toContain("the archive is encrypted");
    expect(place.files().filter((path) => /\.(br|gz)$/.test(path))).toEqual([]);
    const another = member.variant([`--archive-recipient=${await identityToRecipient(await generateIdentity())}`]);
    await cluster.start([cluster.replace(member, another)]);
    await another.logged("archived a base");
  },
);

test("the archive has no token, and a revision has the users that followed it", SLOW, async () => {
  const place = await openPlace();
  const cluster = await started(1, place.flags);
  const revision = await put(cluster, "key");
  const command = (line: string) => run(quorate, [...line.split(" "), `--endpoints=${cluster.endpoints}`, ...patient]);
  for (const line of ["user add root:secret", "user grant-role root root", "auth enable"]) await command(line);
  const { token } = await cluster.client().unary(rpcs.AuthAuthenticate, { name: "root", password: "secret" });
  await command("put later v --user=root:secret");
  await cluster.member(0).kill("SIGTERM");
  const log = place
    .files("/log/")
    .map((path) => brotliDecompressSync(readFileSync(path)))
    .join();
  expect([log.includes("later"), log.includes(token.split(".")[0] ?? "")]).toEqual([true, false]);
  const { stdout, stderr } = await place.restore(`--to-revision=${revision}`);
  expect(stdout + stderr).toMatch(/1 key[\s\S]*authentication is enabled/);
  expect((await place.restore()).stdout).toContain("2 keys");
});

test(
  "a cluster of the last release continues its archive through a rolling upgrade, with leaders of both versions",
  SLOW,
  async () => {
    const [place, released] = [await openPlace(), releasedCommand(LAST_RELEASE)];
    const cluster = await started(3, place.flags, released);
    const revisions = [await put(cluster, "before")];
    for (const former of [...cluster.members]) {
      await former.kill("SIGTERM");
      await cluster.start([cluster.replace(former, former.variant([], quorate))]);
      for (const member of cluster.members) {
        await lead(cluster, member);
        revisions.push(await put(cluster, `key ${revisions.length}`));
      }
    }
    // Running members pass on the last verification, which the release may have made.
    await Promise.all(cluster.members.map((member) => member.kill("SIGKILL")));
    const earlierLogs = cluster.members.map(({ log }) => log);
    await cluster.start();
    await until("a verification", () => cluster.members.some(({ log }) => log.includes(VERIFIED)));
    for (const log of [...earlierLogs, ...cluster.members.map((member) => member.log)])
      expect(log).not.toMatch(/has a gap|archive has failed|another cluster has written/);
    expect(await place.histories()).toMatchObject([
      { spans: [{ from: { revision: 1 }, to: { revision: revisions.at(-1) } }] },
    ]);
    expect(place.files("-gap")).toEqual([]);
    for (const [at, revision] of revisions.entries()) {
      expect((await place.restore(`--to-revision=${revision}`)).stdout).toContain(`, ${at + 1} key`);
    }
    expect((await run(released, ["archive", "verify", place.url])).stdout).toContain(`Keys: ${revisions.length}`);
  },
);
