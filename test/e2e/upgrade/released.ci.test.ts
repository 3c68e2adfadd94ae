import { execFileSync } from "node:child_process";
import { readdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, createCluster, type MemberProcess, quorate, root } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { directoryForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { RELEASES } from "../../support/released-version.ts";
import { digestOf, succeed } from "../backup/data-moves.ts";
import { forceKeepingRevision } from "./keep-revision.ts";

/** Data directories that the first release has written: see test/fixtures/released. */
const ARCHIVE = join(root, "test", "fixtures", "released", `${RELEASES[0]}.tgz`);

const MEMBERS = [
  { id: "33e28ca5985213ff", name: "r3", peerURLs: ["http://127.0.0.1:23431"] },
  { id: "39132c5a882afc92", name: "r1", peerURLs: ["http://127.0.0.1:23411"] },
  { id: "f6bfe22a9d0720f7", name: "r2", peerURLs: ["http://127.0.0.1:23421"] },
];
const LEASE = { ID: 0x952418bdf632cn, grantedTTL: 86_400_000, keys: ["leased/a"] };
const APPLIED_INDEX = 97;
/** History before this revision was compacted. */
const COMPACTED = 40;
const LAST = 85;
/** HashKV at the last revision. */
const HASH = 3_508_538_703;

type Change = (pairs: Map<string, KeyValue>, revision: number) => void;

const put =
  (key: string, value: string, lease = 0n): Change =>
  (pairs, modRevision) => {
    const before = pairs.get(key);
    const createRevision = before?.createRevision ?? modRevision;
    const version = (before?.version ?? 0) + 1;
    pairs.set(key, { key, value: Buffer.from(value, "latin1"), createRevision, modRevision, version, lease });
  };
const remove =
  (key: string): Change =>
  (pairs) =>
    pairs.delete(key);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

/** The changes of each revision. The first one is revision 2. */
const HISTORY: readonly (readonly Change[])[] = [
  ...upTo(60).map((i) => [put(`cfg/${i % 20}`, `value ${i}`)]),
  [remove("cfg/3")],
  [put("leased/a", "x", LEASE.ID)],
  [put("txn/a", "1"), put("txn/b", "2"), remove("cfg/5")],
  ...upTo(20).map((i) => [put(`late/${i}`, `${i}`)]),
  [put("binkey", "\x00\xff\x80bin")],
];

/** All pairs at each revision that is kept. */
function expectedPairs(history: readonly (readonly Change[])[]): Record<number, readonly KeyValue[]> {
  const pairs = new Map<string, KeyValue>();
  const kept: Record<number, readonly KeyValue[]> = {};
  history.forEach((changes, i) => {
    const revision = i + 2;
    for (const change of changes) change(pairs, revision);
    if (revision >= COMPACTED) kept[revision] = [...pairs.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  });
  return kept;
}

async function storedPairs(client: ApiClient): Promise<Record<number, readonly KeyValue[]>> {
  const all = { key: "\0", rangeEnd: "\0" };
  const last = (await client.range({ ...all, countOnly: true })).header?.revision ?? 0;
  const kept: Record<number, readonly KeyValue[]> = {};
  for (let revision = COMPACTED; revision <= last; revision++) {
    const { kvs } = await client.range({ ...all, revision });
    kept[revision] = kvs.map((bytes) => decode(KeyValue, bytes));
  }
  await expect(client.range({ ...all, revision: COMPACTED - 1 })).rejects.toThrow("has been compacted");
  return kept;
}

async function expectEverything(client: ApiClient, history = HISTORY): Promise<void> {
  expect(await storedPairs(client)).toEqual(expectedPairs(history));
  expect(await client.hashKv(LAST)).toMatchObject({ hash: HASH, compactRevision: COMPACTED });
  const { leases } = await client.unary(rpcs.LeaseLeaseLeases, {});
  expect(leases.map(({ ID }) => ID)).toEqual([LEASE.ID]);
  expect(await client.unary(rpcs.LeaseLeaseTimeToLive, { ID: LEASE.ID, keys: true })).toMatchObject(LEASE);
  expect(await client.unary(rpcs.AuthAuthStatus, {})).toMatchObject({ enabled: false, authRevision: 1 });
}

describe("a stopped member of the released version", () => {
  async function extracted(): Promise<string> {
    const directory = directoryForTest();
    execFileSync("tar", ["-xzf", ARCHIVE, "-C", directory, "r1"]);
    return join(directory, "r1");
  }
  const reported = async (...words: string[]) => JSON.parse((await succeed(quorate, ...words, "-w", "json")).stdout);

  test("is not changed by inspect, status and hashkv, and has the same data after defrag", async () => {
    const dataDir = await extracted();
    const files = async () => [await digestOf(dataDir), (await readdir(dataDir, { recursive: true })).sort()];
    const before = await files();
    expect((await succeed(quorate, "inspect", dataDir)).stdout).toContain("has the most recent data");
    const status = await reported("status", dataDir);
    expect(status).toMatchObject({ revision: LAST });
    const hash = { hash: HASH, hashRevision: LAST, compactRevision: COMPACTED };
    expect(await reported("hashkv", dataDir)).toEqual(hash);
    expect(await files()).toEqual(before);

    await succeed(quorate, "defrag", dataDir);
    expect((await readdir(join(dataDir, "member", "state"))).sort()).toEqual([
      "000001.idx",
      "000001.seg",
      "CURRENT",
      "table",
    ]);
    expect([await reported("status", dataDir), await reported("hashkv", dataDir)]).toEqual([status, hash]);
  });

  // As a member in another container, this process has no visible claim. It only holds the lock of the store.
  test("is not converted while another process has its store open", async () => {
    const dataDir = await extracted();
    const state = join(dataDir, "member", "state");
    const db = new ClassicLevel(state);
    await db.open();
    onTestFinished(() => db.close());
    const [client, peer] = await freePorts(2);
    const listen = [`--listen-client-urls=http://127.0.0.1:${client}`, `--listen-peer-urls=http://127.0.0.1:${peer}`];
    const advertise = `--advertise-client-urls=http://127.0.0.1:${client}`;
    const { code, stderr } = await run(quorate, [`--data-dir=${dataDir}`, ...listen, advertise]);
    expect([code, stderr]).toEqual([1, expect.stringContaining(`${state} is in use by another process`)]);
    expect((await readdir(state)).filter((name) => /seg$|table|lock-/.test(name))).toEqual([]);
  });
});

describe.each(["r1", "r2", "r3"])("the current version on the released version's data of %s", (name) => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCluster(1, ({ peer }) => [
      `--name=${name}`,
      `--initial-cluster=${name}=http://127.0.0.1:${peer}`,
    ]);
    execFileSync("tar", ["-xzf", ARCHIVE, "-C", cluster.directory, name]);
    await rename(join(cluster.directory, name), cluster.member(0).dataDir);
  });
  afterAll(() => cluster?.destroy());

  function start(): MemberProcess {
    const member = cluster.member(0).variant([]);
    cluster.include(member);
    member.start();
    return member;
  }

  test("finds the members, the log and the applied index", async () => {
    const { stdout } = await run(quorate, ["inspect", "--json", cluster.member(0).dataDir]);
    const id = MEMBERS.find((member) => member.name === name)?.id;
    expect(JSON.parse(stdout).members).toMatchObject([
      {
        memberId: id,
        clusterId: "b033732c7483c843",
        state: { appliedIndex: APPLIED_INDEX, appliedTerm: 2, revision: LAST },
        members: MEMBERS,
        damage: [],
        log: { firstIndex: 1, lastIndex: APPLIED_INDEX, lastTerm: 2, tornBytes: 0 },
      },
    ]);
  });

  test("starts as a member of its old cluster", async () => {
    const member = start();
    await member.logged("joined the cluster's peers");
    expect(member.log).toContain(`"cluster-id":"b033732c7483c843","applied-index":${APPLIED_INDEX}`);
    await member.kill("SIGTERM");
  });

  test("has everything as a cluster of one, accepts a write, and has everything after a restart", async () => {
    await forceKeepingRevision(cluster.member(0).dataDir, name);
    const alone = start();
    await cluster.ready([alone]);
    await expectEverything(cluster.client(alone));
    const { header } = await cluster.client(alone).put("new", "from the current version");
    expect(header?.revision).toBe(LAST + 1);
    await alone.kill("SIGTERM");

    const restarted = start();
    await cluster.ready([restarted]);
    await expectEverything(cluster.client(restarted), [...HISTORY, [put("new", "from the current version")]]);
  });
});
