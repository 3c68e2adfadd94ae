import { beforeEach, describe, expect, test } from "vitest";
import { AuthEnableRequest, AuthUserAddRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { clusterAfter, correctMembers, NO_CLUSTER } from "../../../../src/server/datadir/etcd/adopted-cluster.ts";
import { checkAdoption } from "../../../../src/server/datadir/etcd/adoption-check.ts";
import { hasEtcdDatabase } from "../../../../src/server/datadir/etcd/etcd-data.ts";
import { v2StoreJson } from "../../../../src/server/datadir/etcd/v2-store.ts";
import { release } from "../../../../src/server/datadir/start/member-data.ts";
import { rowsBesideKeys } from "../../../../src/server/datadir/start/restored-machine.ts";
import { encodeCommand } from "../../../../src/server/state/entry.ts";
import { memberKey, revisionKey } from "../../../../storage/schema.ts";
import { memberJson, parseMemberJson } from "../../../../storage/stored-json.ts";
import { entries, type LogRecord, METADATA, state } from "../../../storage/wal-fixtures.ts";
import { createMemoryBackend } from "../../../support/memory-backend.ts";
import {
  addition,
  type DatabaseContent,
  member,
  promotion,
  removal,
  SNAP_DIR,
  v2Request,
  versionChange,
  WAL_DIR,
  writeDatabase,
  writeLog,
  writeSnapshot,
} from "../etcd-directory.ts";
import { IDLE, Machine } from "../machine.ts";

const OWN = METADATA.nodeID;
const OTHER = 7n;
const REMOVED = 8n;
const LEARNER = 9n;

const BOOTSTRAP = [addition(1, member(OTHER)), addition(2, member(REMOVED)), addition(3, member(OWN))];
const CHANGES = [addition(4, member(LEARNER, true)), promotion(5, LEARNER), removal(6, REMOVED)];
const SNAPSHOT = { index: 4, term: 2 };
const LOG: readonly LogRecord[] = [
  ...[...BOOTSTRAP, ...CHANGES].slice(0, 4),
  state(2, 4),
  { snapshot: SNAPSHOT },
  ...CHANGES.slice(1),
  state(3, 6, OWN),
  ...entries(7, 6, 3, 0),
];
/** What etcd 3.5 can have in its database after all changes. */
const OUTDATED = [member(OWN), member(OTHER), member(REMOVED), member(LEARNER, true)];

const DATABASE = { applied: { index: 8, term: 3 }, members: OUTDATED, version: "3.5.0" };

let machine: Machine;
beforeEach(() => {
  machine = new Machine();
});

async function writeEtcd(database: DatabaseContent = DATABASE, log = LOG): Promise<void> {
  await writeDatabase(machine.disk, "db", database);
  await writeLog(machine.disk, [log]);
}

/** Starts the member with --adopt-etcd, and returns where it continues. */
async function adopted(from = machine): Promise<unknown> {
  const data = await from.start("--adopt-etcd");
  const { restored, memberId, clusterId, machine: replicated } = data;
  const { hardState, applied, confState, entries: later } = restored;
  await release(data);
  const members = replicated.cluster.members().map(({ id, role }) => `${id}${role !== "voter" ? " learner" : ""}`);
  return {
    ids: [memberId, clusterId],
    hardState,
    applied,
    confState,
    members,
    removed: replicated.cluster.removed(),
    last: later.at(-1)?.index ?? applied,
  };
}

const CONTINUED = {
  ids: [METADATA.nodeID, METADATA.clusterID],
  hardState: { term: 3, vote: OWN, commit: 8 },
  applied: 8,
  confState: { voters: [OTHER, LEARNER, OWN], learners: [] },
  members: [`${OTHER}`, `${LEARNER}`, `${OWN}`],
  removed: [REMOVED],
  last: 12,
};

function check() {
  const { disk, usage, askPeer } = machine;
  return checkAdoption({ dataDir: "/a", walDir: WAL_DIR }, { disk, usage, askPeer, lockHolder: async () => undefined });
}

function peersOf(etcdserver: string, etcdcluster = "3.5.0", clusterId = METADATA.clusterID): Machine["askPeer"] {
  return async (_url, path) => ({
    status: 200,
    headers: { "x-etcd-cluster-id": clusterId.toString(16) },
    body: Buffer.from(path === "/version" ? JSON.stringify({ etcdserver, etcdcluster }) : "[]"),
  });
}

async function refusal(): Promise<string> {
  const before = contentOf(machine);
  const error: unknown = await machine.start("--adopt-etcd").catch((reason) => reason);
  expect(error).toMatchObject({ name: "ConfigError" });
  expect(contentOf(machine)).toEqual(before);
  const { obstacles } = await check();
  expect((error as Error).message).toBe(`--adopt-etcd: ${obstacles.join(". ")}. Nothing was changed`);
  return (error as Error).message;
}

function contentOf({ disk }: Machine): Record<string, string> {
  const paths = disk.paths().filter((path) => path.startsWith(SNAP_DIR) || path.startsWith(WAL_DIR));
  return Object.fromEntries(paths.map((path) => [path, disk.peek(path).toString("base64")]));
}

describe("continues as the same member, with the members of the log", () => {
  test("from the first entry on, and the next start needs no adoption", async () => {
    await writeEtcd();
    expect(await adopted()).toEqual(CONTINUED);
    const names = ["adopted-from-etcd", "etcd-before-adoption", "snap", "state", "wal"];
    expect(await machine.disk.list("/a/member")).toEqual(names);
    expect(await adopted()).toEqual(CONTINUED);
    await release(await machine.start());
  });

  test("from a snapshot file on, if the first segments are deleted", async () => {
    await writeDatabase(machine.disk, "db", DATABASE);
    await writeSnapshot(machine.disk, SNAPSHOT, [...BOOTSTRAP, ...CHANGES].slice(0, 4));
    // etcd was killed before it recorded this one.
    await writeSnapshot(machine.disk, { index: 5, term: 2 }, BOOTSTRAP);
    await writeLog(machine.disk, [LOG.slice(0, 2), LOG.slice(2)], 1);
    expect(await adopted()).toEqual(CONTINUED);
  });

  test("from the database of a received snapshot that etcd did not put in its place", async () => {
    const point = { index: 40, term: 3 };
    await writeDatabase(machine.disk, "db", DATABASE);
    await writeDatabase(machine.disk, "0000000000000028.snap.db", { ...DATABASE, applied: point });
    await writeSnapshot(machine.disk, point, [...BOOTSTRAP, ...CHANGES]);
    await writeLog(machine.disk, [[...LOG, { snapshot: point }, { term: 3, vote: OWN, commit: 40 }]]);
    const hardState = { term: 3, vote: OWN, commit: 40 };
    expect(await adopted()).toEqual({ ...CONTINUED, hardState, applied: 40, last: 40 });
  });
});

test("data that etcdutl has restored is never replaced by an empty store and the log", async () => {
  const bootstrapEntries = [{ ...addition(1, member(OWN)), term: 1 }];
  const point = { index: 1, term: 1 };
  await writeDatabase(machine.disk, "db", { applied: { index: 3, term: 2 }, members: [member(OWN)], version: "3.5.0" });
  await writeSnapshot(machine.disk, point, bootstrapEntries);
  await writeLog(machine.disk, [
    [...bootstrapEntries, state(1, 1), { snapshot: point }, ...entries(2, 2, 2, 0), state(2, 3)],
  ]);
  expect(await adopted()).toMatchObject({ applied: 3, members: [`${OWN}`] });
  await machine.disk.removeTree("/a/member/state");
  await expect(machine.start()).rejects.toThrow(/quorate heal/);
});

test("after a power failure at any operation, etcd or Quorate can start", async () => {
  await writeDatabase(machine.disk, "db", { ...DATABASE, rows: { key: [[revisionKey(2, 0), Buffer.from("")]] } });
  await writeSnapshot(machine.disk, SNAPSHOT, [...BOOTSTRAP, ...CHANGES].slice(0, 4));
  await writeLog(machine.disk, [LOG]);
  const before = contentOf(machine);
  const seen = new Set<string>();
  /** The power also fails during the next adoption, if the first one has put its store in place. */
  async function* survivorsOf(origin: Machine): AsyncGenerator<Machine> {
    for await (const { survivor } of origin.powerFailures(1, (copy) => copy.start("--adopt-etcd"))) {
      const isFirst = origin === machine && !seen.has("both");
      if (isFirst && (await survivor.disk.list("/a/member")).includes("state")) yield* survivorsOf(survivor);
      yield survivor;
    }
  }
  for await (const survivor of survivorsOf(machine)) {
    if (await hasEtcdDatabase(survivor.disk, "/a/member")) {
      // etcd finds all of its files. Quorate does not start on them without the flag.
      expect(contentOf(survivor)).toEqual(before);
      await expect(survivor.start()).rejects.toThrow("--adopt-etcd");
      seen.add((await survivor.disk.list("/a/member")).includes("state") ? "both" : "etcd");
    } else {
      await release(await survivor.start());
      seen.add("Quorate");
    }
    expect(await adopted(survivor)).toEqual(CONTINUED);
    // The placeholder, at which an etcd exits that is started by mistake.
    expect(await survivor.disk.list(SNAP_DIR)).toEqual(["db"]);
    expect(await hasEtcdDatabase(survivor.disk, "/a/member")).toBe(false);
  }
  expect([...seen].sort()).toEqual(["Quorate", "both", "etcd"]);
});

test("a member that has lost its state store is not mistaken for an etcd", async () => {
  await writeEtcd();
  await adopted();
  await machine.disk.removeTree("/a/member/state");
  // Its log has all entries, so nothing is lost.
  const data = await machine.start();
  expect(data.memberId).toBe(OWN);
  await release(data);
});

test("an etcd that is started during the adoption keeps its files", async () => {
  await writeEtcd();
  const before = contentOf(machine);
  let looks = 0;
  const lockedAmong = async ([path = ""]: readonly string[]) => (++looks === 1 ? undefined : { path, pid: 17 });
  machine.usage = { ...IDLE, lockedAmong };
  await expect(machine.start("--adopt-etcd")).rejects.toThrow("an etcd runs on /a (process 17");
  expect(contentOf(machine)).toEqual(before);
  expect(await machine.disk.list("/a/member")).toEqual(["snap", "wal"]);
  machine.usage = IDLE;
  expect(await adopted()).toEqual(CONTINUED);
});

test("the members of a leader's snapshot replace outdated ones in its database", async () => {
  const backend = createMemoryBackend();
  for (const one of OUTDATED) backend.put("members", memberKey(one.id), Buffer.from(memberJson(one)));
  const cluster = clusterAfter(NO_CLUSTER, [...BOOTSTRAP, ...CHANGES], 1);
  const data = v2StoreJson(cluster, 6);
  await correctMembers(backend, { data, confState: CONTINUED.confState });
  const { members = [] } = await rowsBesideKeys(backend);
  expect(members.map(([, value]) => parseMemberJson(String(value)).id)).toEqual([OWN, OTHER, LEARNER]);
  // Nothing is changed if they agree, whatever else the snapshot says.
  await correctMembers(backend, { data: "no JSON", confState: CONTINUED.confState });
});

describe("refuses, and says what to do", () => {
  const applied = { index: 8, term: 3 };

  test("an etcd that runs, and a full disk", async () => {
    await writeEtcd({ applied });
    machine.usage = { ...IDLE, lockedAmong: async ([path = ""]) => ({ path, pid: 17 }) };
    expect(await refusal()).toContain("an etcd runs on /a (process 17 holds /a/member/snap/db): stop it first");
    machine.usage = { ...IDLE, freeBytes: async () => 50_000_000 };
    expect(await refusal()).toMatch(/has 48 MiB free, and the adoption needs 1\d\d MiB/);
  });

  test("a database that the log does not reach, or from which it does not continue", async () => {
    await writeEtcd({ applied: { index: 13, term: 3 } });
    expect(await refusal()).toMatch(/db is at entry 13, and the log in .* it ends at entry 12.*member remove/);
  });

  test("a member that was removed, and a command that only newer versions know", async () => {
    const unknown = { type: 0 as const, term: 3, index: 13, data: Buffer.from("fa7f00", "hex") };
    await writeEtcd({ applied: { index: 9, term: 3 } }, [
      ...LOG.slice(0, -6),
      removal(7, OWN),
      ...entries(8, 5, 3, 0),
      unknown,
    ]);
    const message = await refusal();
    expect(message).toContain("1122334455667788 was removed from its cluster: add a new member instead");
    expect(message).toContain("does not have entry 13 of the log yet, which this version of Quorate cannot apply");
  });

  test("an --etcd-version below that of the cluster, unless a downgrade to it is in progress", async () => {
    const log = [...BOOTSTRAP, versionChange(4, "3.6.0"), ...entries(5, 4, 2, 0), state(2, 8)];
    const database = { applied: { index: 8, term: 2 }, members: [member(OWN)], version: "3.6.0" };
    await writeEtcd(database, log);
    const before = contentOf(machine);
    const error: unknown = await machine.start("--adopt-etcd", "--etcd-version=3.5").catch((reason) => reason);
    expect(error).toMatchObject({
      name: "ConfigError",
      message: expect.stringContaining(
        "--etcd-version=3.5 is below the version of the cluster, which is 3.6: start this",
      ),
    });
    expect(contentOf(machine)).toEqual(before);
    expect(await machine.disk.list("/a/member")).toEqual(["snap", "wal"]);
    // It starts without the flag, as the message says.
    await release(await machine.start("--adopt-etcd"));

    machine = new Machine();
    await writeEtcd({ ...database, downgrade: '{"target-version":"3.5.0","enabled":true}' }, log);
    await release(await machine.start("--adopt-etcd", "--etcd-version=3.5"));

    // etcd was killed before its database had the end of the downgrade.
    machine = new Machine();
    await writeEtcd(database, [...log, versionChange(9, "3.5.0"), state(2, 9)]);
    await release(await machine.start("--adopt-etcd", "--etcd-version=3.5"));
  });

  test("users, if another member runs an etcd that does not check all permissions", async () => {
    await writeEtcd({ applied, isAuthEnabled: true });
    machine.askPeer = peersOf("3.5.29");
    expect(await refusal()).toContain("m7 (3.5.29), m9 (3.5.29)");
    machine.askPeer = peersOf("3.5.30");
    expect(await adopted()).toEqual(CONTINUED);
  });
});

describe("versions", () => {
  const applied = { index: 4, term: 2 };
  const logOf = (version: string) => [...BOOTSTRAP, versionChange(4, version), state(2, 4)];

  test.each([
    ["3.4.0", undefined, "the cluster has version 3.4.0"],
    ["3.3.0", undefined, "the cluster has version 3.3.0"],
    ["3.4.0", peersOf("3.5.36", "3.4.0"), "m7 says that the cluster has version 3.4.0"],
    ["3.0.0", peersOf("3.4.23", "3.0.0"), "m7 runs etcd 3.4.23, m8 runs etcd 3.4.23"],
    ["3.5.0", peersOf("3.4.37"), "m7 runs etcd 3.4.37"],
    ["3.6.0", peersOf("3.8.0-rc.1", "3.8.0"), "supports clusters up to 3.7"],
  ])("data of version %s is refused (%#)", async (version, askPeer, why) => {
    await writeEtcd({ applied }, logOf(version));
    if (askPeer !== undefined) machine.askPeer = askPeer;
    expect(await refusal()).toContain(why);
  });

  test("the database shows etcd 3.4 if the cluster has never agreed on a version", async () => {
    await writeEtcd({ applied: { index: 4, term: 0 } }, logOf("3.0.0"));
    expect(await refusal()).toMatch(/format of etcd 3.4.*quorate import.*quorate restore.*upgrade all members/);
    await release(await machine.start("--adopt-etcd", "--force-new-cluster"));
  });

  test("a downgrade to 3.4 is refused", async () => {
    await writeEtcd({ applied, downgrade: '{"target-version":"3.4.0","enabled":true}' }, logOf("3.5.0"));
    expect(await refusal()).toContain("a downgrade to 3.4.0 is enabled");
  });

  test("an upgrade to 3.5 counts when it is committed", async () => {
    const log = [...logOf("3.4.0"), versionChange(5, "3.5.0")];
    await writeEtcd({ applied }, log);
    expect(await refusal()).toContain("the cluster has version 3.4.0");
    machine = new Machine();
    await writeEtcd({ applied }, [...log, state(2, 5)]);
    expect(await adopted()).toMatchObject({ last: 5 });
  });

  test("the only member of 3.4 is adopted, unless the rest of its log has another member or a plain password", async () => {
    const write = (...rest: LogRecord[]) => {
      machine = new Machine();
      const log = [addition(1, member(OWN)), versionChange(2, "3.4.0"), state(2, 2), ...rest];
      return writeEtcd({ applied: { index: 2, term: 0 } }, log);
    };
    await write(v2Request(3, "QGET", ""));
    expect(await adopted()).toMatchObject({ applied: 2, last: 3 });
    await write(addition(3, member(OTHER)));
    expect(await refusal()).toContain("the cluster has version 3.4.0");
    const authUserAdd = AuthUserAddRequest.create({ name: "ann", password: "plain" });
    await write({ type: 0, term: 2, index: 3, data: encodeCommand({ authUserAdd }, 1n, 1_000) as Buffer });
    expect(await refusal()).toContain("does not have entry 3 of the log yet");
  });

  const answering = (status: number, text: string) => async () => ({ status, headers: {}, body: Buffer.from(text) });

  test("an old peer is refused although it gives no list of members", async () => {
    await writeEtcd({ applied }, logOf("3.5.0"));
    machine.askPeer = answering(200, '{"etcdserver":"3.4.23"}');
    expect(await refusal()).toContain("m7 runs etcd 3.4.23");
  });

  test.each([
    ["nobody there", new Machine().askPeer],
    ["status 200 and no version", answering(200, "<html>")],
    ["status 200 and no version", answering(200, '{"etcdserver":3.5}')],
    ["status 503 and no version", answering(503, '{"etcdserver":"3.5.36"}')],
    ["belongs to another cluster, 5", peersOf("3.4.23", "3.4.0", 5n)],
  ])("a peer is reported as not checked: %s", async (why, askPeer) => {
    await writeEtcd({ applied }, logOf("3.5.0"));
    machine.askPeer = (url, ...rest) => (url === "http://7" ? peersOf("3.5.36") : askPeer)(url, ...rest);
    const { obstacles, found } = await check();
    expect(obstacles).toEqual([]);
    expect(found?.asked.answers).toEqual([{ name: "m7", server: "3.5.36", cluster: "3.5.0" }]);
    expect(found?.asked.failures).toEqual([expect.stringMatching(`^m8: .*${why}`)]);
  });
});

test("the check sees authentication that only the log has enabled", async () => {
  const applied = { index: 3, term: 2 };
  await writeEtcd({ applied }, [...BOOTSTRAP, state(2, 3)]);
  expect((await check()).found?.mayNeedLogins).toBe(false);
  machine = new Machine();
  const data = encodeCommand({ authEnable: AuthEnableRequest.create() }, 1n, 1_000) as Buffer;
  await writeEtcd({ applied }, [...BOOTSTRAP, { type: 0, term: 2, index: 4, data }, state(2, 4)]);
  expect((await check()).found).toMatchObject({ isAuthEnabled: false, mayNeedLogins: true });
});

test("a key of the v2 API that is only in the log prevents the adoption until it is deleted", async () => {
  const log = [...BOOTSTRAP, v2Request(4, "PUT", "/1/network"), state(2, 4)];
  await writeEtcd({ applied: { index: 4, term: 2 } }, log);
  expect(await refusal()).toContain('They are "/v2/keys/network"');
  machine = new Machine();
  await writeEtcd({ applied: { index: 3, term: 2 } }, [...log, v2Request(5, "DELETE", "/1/network"), state(2, 5)]);
  expect(await adopted()).toMatchObject({ last: 5 });
});
