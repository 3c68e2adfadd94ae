/** The files of running members are deleted, moved or replaced. */
import { once } from "node:events";
import { cp, mkdir, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { WatchCreateRequest, WatchRequest } from "../../../proto/generated/etcdserverpb.ts";
import { DATA_LOST } from "../../../src/api/data-lost.ts";
import { type Copy, lastCopies } from "../../../src/tools/cli/backup/last-copy.ts";
import { type Cluster, createCluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { finds, setFlags, start } from "../../tools/doctor/visit.ts";

const LOGGED = "the data directory was deleted, moved or replaced";
const remove = (path: string) => rm(path, { recursive: true, maxRetries: 20 });
const statusOf = async ({ endpoint }: MemberProcess, path: string) => (await fetch(`http://${endpoint}${path}`)).status;

async function command({ endpoints }: Pick<Cluster, "endpoints">, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(quorate, [...words, `--endpoints=${endpoints}`, ...patient]);
  expect(code, stderr).toBe(0);
  return stdout + stderr;
}

const FAULTS: Record<string, (data: string, wal: string) => Promise<void>> = {
  "a deleted data directory": remove,
  "a moved --wal-dir": (_, wal) => rename(wal, `${wal}.old`),
  "a --wal-dir that a copy has replaced": async (_, wal) => {
    await cp(wal, `${wal}.copy`, { recursive: true });
    await rename(wal, `${wal}.old`);
    await rename(`${wal}.copy`, wal);
  },
};

test.for(Object.entries(FAULTS))("a member outlives %s, and serves a backup", async ([, fault], context) => {
  const cluster = await createCluster(1);
  const wal = join(cluster.directory, "wal");
  setFlags(cluster, cluster.member(0), `--wal-dir=${wal}`, "--wal-segment-bytes=65536", "--heal");
  const member = (await start(context, cluster)).member(0);
  await cluster.client().put("a", "1");
  await fault(member.dataDir, wal);
  await member.logged(LOGGED);
  await expect(cluster.client().put("b", "2")).rejects.toThrow(DATA_LOST.message);
  // A backup reads like this, and must not wait for its timeout if the member withdraws meanwhile.
  const read = await run(quorate, ["get", "a", `--endpoints=${member.endpoint}`, "--command-timeout=1h"]);
  expect(read).toMatchObject({ code: 1, stderr: expect.stringContaining(DATA_LOST.message) });
  const probes = ["/livez", "/health?serializable=true", "/readyz", "/health"];
  expect(await Promise.all(probes.map((path) => statusOf(member, path)))).toEqual([200, 200, 503, 503]);
  expect(await command(cluster, "backup", join(cluster.directory, "saved"))).toContain(": 1 key\n");
});

test("a member writes nothing to the directory that has taken the place of its own", async (context) => {
  const cluster = await start(context, await createCluster(1, ["--backend-batch-interval=1h"]));
  const { dataDir } = cluster.member(0);
  await cluster.client().put("a", "1");
  await rename(dataDir, `${dataDir}.old`);
  await mkdir(join(dataDir, "member/state"), { recursive: true });
  await cluster.member(0).kill("SIGTERM");
  expect(await readdir(join(dataDir, "member/state"))).toEqual([]);
  await remove(dataDir);
  await rename(`${dataDir}.old`, dataDir);
  await cluster.start();
  expect(await cluster.client().text("a")).toBe("1");
});

test("a cluster continues without such a leader, and does not count such a follower", async (context) => {
  const cluster = await start(context, await createCluster(3));
  const first = await cluster.leader();
  const watch = cluster.client(first).watch();
  watch.write(
    WatchRequest.create({ requestUnion: { kind: "createRequest", value: WatchCreateRequest.create({ key: "a" }) } }),
  );
  await once(watch, "data");
  const ended = once(watch, "error");
  await remove(first.dataDir);
  expect(String(await ended)).toContain(DATA_LOST.message);
  // JSON clients go on to another member only after a broken connection.
  const read = (serializable: boolean) =>
    fetch(`http://${first.endpoint}/v3/kv/range`, {
      method: "POST",
      body: JSON.stringify({ key: "YQ==", serializable }),
    });
  await expect(read(false)).rejects.toThrow("fetch failed");
  expect((await read(true)).status).toBe(200);
  expect(await (await fetch(`http://${first.endpoint}/readyz`)).text()).toContain(DATA_LOST.message);
  const endpoints = [first, ...cluster.others(first)].map(({ endpoint }) => endpoint);
  expect(await finds("data-directory-lost", endpoints)).toMatchObject({ severity: "warning", members: [first.name] });
  await command({ endpoints }, "put", "a", "1");

  cluster.exclude(first);
  const [leader, second] = [await cluster.leader(), await cluster.follower()];
  await remove(second.dataDir);
  await second.logged(LOGGED);
  await expect(cluster.client(leader).put("b", "2", {}, 1_000)).rejects.toThrow();
  const saved = join(cluster.directory, "saved");
  const backup = (from: string[]) => run(quorate, ["backup", saved, "--keep=1", `--endpoints=${from}`]);
  expect(await backup([first.endpoint])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("may have later writes"),
  });
  expect(await backup(endpoints)).toMatchObject({ code: 0, stdout: expect.stringContaining(": 1 key\n") });
  expect(await readdir(saved)).toHaveLength(2);
});

test("the last copy is saved although the other members have bootstrapped a new cluster", async (context) => {
  const cluster = await start(context, await createCluster(3));
  const last = cluster.member(2);
  const others = cluster.others(last);
  await cluster.client(last).put("a", "1");
  await Promise.all(others.map((member) => member.kill()));
  await Promise.all(cluster.members.map(({ dataDir }) => remove(dataDir)));
  await last.logged(LOGGED);
  await cluster.start(others);
  // The new timeline gets the higher revision and index.
  for (let i = 0; i < 10; i++) await cluster.client(cluster.member(0)).put(`new${i}`, "1");
  expect(await finds("data-directory-lost", cluster.endpoints)).toMatchObject({
    severity: "critical",
    command: expect.stringContaining(" backup "),
  });
  const saved = join(cluster.directory, "saved");
  expect(await command(cluster, "backup", saved)).toMatch(/: 1 key\n.*another timeline/);

  await remove(cluster.member(0).dataDir);
  await context.expect.poll(() => statusOf(cluster.member(0), "/readyz"), { timeout: 30_000 }).toBe(503);
  expect(await run(quorate, ["backup", saved, `--endpoints=${cluster.endpoints}`])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("different timelines"),
  });
});

test("all copies of the timeline are tried, and an older one names those that are ahead", () => {
  const members = ["a", "b", "c", "d"].map((name, i) => ({ ID: BigInt(i), name }));
  const copies = members.map(({ ID, name }, i) => ({
    address: name,
    isForeign: name === "d",
    state: { memberId: ID, applied: [4, 5, 5, 9][i], members },
  }));
  const tried = lastCopies(copies as unknown as Copy[]).map(({ address, mayBeAhead }) => `${address}:${mayBeAhead}`);
  expect(tried).toEqual(["b:", "c:", "a:b,c"]);
});

test("root saves all acknowledged writes after all directories were deleted under load", async (context) => {
  const flags = ["--wal-segment-bytes=65536", "--max-wals=1", "--backend-batch-interval=20ms", "--bcrypt-cost=4"];
  const cluster = await start(context, await createCluster(3, flags));
  for (const words of ["user add root:secret", "user add app:app", "user grant-role root root", "auth enable"]) {
    await command(cluster, ...words.split(" "));
  }
  for (const client of cluster.clients) await client.login("root", "secret");
  let revision = 0;
  const write = (count: number) =>
    cluster.clients.map(async (client) => {
      for (let i = 0; i < count; i++) {
        const { header } = await client.put(`k${i}`, "v".repeat(4_000));
        revision = Math.max(revision, header?.revision ?? 0);
      }
    });
  await Promise.all(write(30));
  const writing = Promise.allSettled(write(10_000));
  await Promise.all(cluster.members.map(({ dataDir }) => remove(dataDir)));
  expect((await writing).map(({ status }) => status)).not.toContain("fulfilled");
  for (const member of cluster.members) await member.logged(LOGGED);

  expect((await finds("data-directory-lost", cluster.endpoints)).severity).toBe("critical");
  await expect(cluster.client().login("root", "wrong")).rejects.toThrow("authentication failed");
  await expect(cluster.client().login("app", "app")).rejects.toThrow(DATA_LOST.message);
  const saved = join(cluster.directory, "saved");
  expect(
    (await run(quorate, ["snapshot", "save", saved, "--consistency=s", `--endpoints=${cluster.endpoints[0]}`])).stderr,
  ).toContain("user name is empty");
  await command(cluster, "backup", saved, "--user=root:secret");
  const { stdout } = await run(quorate, ["status", "--write-out=json", join(saved, ...(await readdir(saved)))]);
  expect(JSON.parse(stdout).revision).toBeGreaterThanOrEqual(revision);
});
