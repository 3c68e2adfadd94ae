import { beforeEach, describe, expect, test } from "vitest";
import { hexId } from "../../../../src/api/ids.ts";
import { type MemberData, release } from "../../../../src/server/datadir/start/member-data.ts";
import { PeerCallError } from "../../../../src/server/peer/transport.ts";
import type { Backend } from "../../../../storage/backend.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { CONSISTENT_INDEX, encodeUint64, TERM } from "../../../../storage/schema.ts";
import { WalDamagedError } from "../../../../storage/wal/wal.ts";
import { batch, entries, state } from "../../../storage/wal-fixtures.ts";
import { createMemoryBackend } from "../../../support/memory-backend.ts";
import { configWith, Machine, writeFile } from "../machine.ts";
import { type StartDeps, startData } from "../start-data.ts";

const PEERS = ["a=http://127.0.0.1:1", "b=http://127.0.0.1:2"].join();
const SEGMENT = "/a/member/wal/0000000000000000-0000000000000000.wal";

let disk: MemoryDisk;
let logged: string[];
let backends: Backend[];
let closed: number;
let applied: { readonly index: number; readonly term: number };
let members: string;
let clusterId: string;

beforeEach(() => {
  disk = new MemoryDisk();
  logged = [];
  backends = [];
  closed = 0;
  applied = { index: 0, term: 0 };
  members = "";
  clusterId = "abc";
});

const URLS = ["--initial-advertise-peer-urls=http://127.0.0.1:1", "--listen-peer-urls=http://127.0.0.1:1"];

function start(...flags: string[]): Promise<MemberData> {
  return startData(configWith(`--initial-cluster=${PEERS}`, ...URLS, ...flags), deps());
}

const note = (_fields: object, message: string): void => {
  if (message !== "changed the state") logged.push(message);
};

function bodyOf(path: string): string {
  return path === "/version" ? '{"etcdcluster":"3.6.0"}' : path === "/members" ? members : "false";
}

function deps(): StartDeps {
  return {
    ...new Machine(disk).deps,
    log: { debug: note, info: note, warn: note, error: note },
    openBackend: async (path) => {
      await disk.makeDirectory(path);
      const backend = createMemoryBackend();
      backend.put("meta", CONSISTENT_INDEX, encodeUint64(applied.index));
      backend.put("meta", TERM, encodeUint64(applied.term));
      const close = backend.close.bind(backend);
      backend.close = async () => {
        closed++;
        await close();
      };
      backends.push(backend);
      return backend;
    },
    askPeer: async (_url, path) => {
      if (members === "") throw new PeerCallError("nobody there", false);
      return { status: 200, headers: { "x-etcd-cluster-id": clusterId }, body: Buffer.from(bodyOf(path)) };
    },
  };
}

/** A member that has stopped. After the two bootstrap entries, its log has entries of term 2 up to `last`. */
async function ran(last: number): Promise<void> {
  const data = await start();
  await data.wal.append(batch(entries(3, last - 3, 2), state(2, 2)));
  await data.wal.append(batch(entries(last, 1, 2)));
  await release(data);
  closed = 0;
  logged = [];
}

describe("a log that does not belong to the state store", () => {
  test("a write that looks torn, but whose entries are in the store, is an error and not cut off", async () => {
    await ran(6);
    disk.poke(SEGMENT, (bytes) => bytes.fill(0, bytes.findLastIndex((byte) => byte !== 0) - 2));
    const torn = disk.peek(SEGMENT);
    applied = { index: 6, term: 2 };
    const failed = start();
    await expect(failed).rejects.toThrow(WalDamagedError);
    await expect(failed).rejects.toThrow(/do not belong together.*--wal-dir.*The log was not changed/s);
    expect(disk.peek(SEGMENT).equals(torn)).toBe(true);
    expect(logged).toEqual([]);
    expect(closed).toBe(1);

    // Entries that are not in the store may be a torn write.
    applied = { index: 3, term: 2 };
    const booted = await start();
    expect(booted.restored.before).toEqual({ index: 3, term: 2 });
    expect(logged).toEqual([expect.stringContaining("cut off a torn write"), "could not ask a peer for its members"]);
  });

  test("a log with another entry than the store at the same index is an error", async () => {
    await ran(6);
    const before = disk.peek(SEGMENT);
    applied = { index: 5, term: 3 };
    await expect(start()).rejects.toThrow("its entry 5 is of term 2, that of the state store of");
    expect(disk.peek(SEGMENT).equals(before)).toBe(true);
    applied = { index: 5, term: 2 };
    expect((await start()).restored.applied).toBe(5);
  });

  test("a missing log is an error, and no directory is created for it", async () => {
    await ran(6);
    applied = { index: 5, term: 2 };
    await expect(start("--wal-dir=/other")).rejects.toThrow("there is no log in /other");
    expect(await disk.list("/")).toEqual(["a"]);
  });
});

describe("locks", () => {
  test("two members with the same --wal-dir cannot run at the same time", async () => {
    const first = await start("--wal-dir=/wal");
    const second = ["--data-dir=/b", "--wal-dir=/wal"];
    await expect(start(...second)).rejects.toThrow("EBUSY: /wal/lock");
    await release(first);
    const later = await start(...second);
    await later.unlock();
  });

  test("a lock file in the WAL directory does not count as a log", async () => {
    await writeFile(disk, "/wal/lock.x-x-1-x", "");
    const { wal } = await start("--wal-dir=/wal");
    expect(wal.lastIndex).toBe(2);
  });

  test("a failed start releases everything", async () => {
    members = `[{"id":${(await start()).memberId},"peerURLs":[],"clientURLs":["http://x"]}]`;
    disk = new MemoryDisk();
    backends = [];
    await expect(start()).rejects.toThrow("has already been bootstrapped");
    expect([await disk.list("/"), backends]).toEqual([[], []]);
    // A crash in the middle of a first start leaves these files.
    await writeFile(disk, "/a/member/state/LOG", "");
    await expect(start()).rejects.toThrow("has already been bootstrapped");
    expect(closed).toBe(1);
    members = "";
    await start();
  });
});

describe("a member that starts as one of a new cluster, beside a running one", () => {
  const running = { id: 7, peerURLs: ["http://127.0.0.1:2"], clientURLs: ["http://x"] };

  test.each([
    ["announced", { id: 8, peerURLs: ["http://127.0.0.1:1"] }, "abc already runs and waits for this member"],
    ["removed", undefined, "already runs and has removed this member: .*member add"],
  ])("is refused if it was %s there, and leaves nothing behind", async (_, announced, message) => {
    if (announced === undefined) clusterId = hexId((await start()).clusterId);
    disk = new MemoryDisk();
    members = JSON.stringify([running, ...(announced === undefined ? [] : [announced])]);
    await expect(start()).rejects.toThrow(new RegExp(`${message}.*--initial-cluster-state existing`));
    expect(await disk.list("/")).toEqual([]);
  });

  test("starts if that cluster has nothing to do with it, or has not started yet", async () => {
    members = JSON.stringify([running]);
    await start();
    disk = new MemoryDisk();
    members = JSON.stringify([{ ...running, clientURLs: [] }]);
    clusterId = hexId((await start()).clusterId);
    disk = new MemoryDisk();
    await start();
  });
});

test.each(['[{"id":1,"peerURLs":7}]', "[7]", "[null]", "{}", "x"])(
  "the response %s of a peer is ignored",
  async (answer) => {
    members = answer;
    expect((await start()).wal.lastIndex).toBe(2);
    expect(logged).toEqual(["could not ask a peer for its members"]);
  },
);

test("a joining member starts with an empty log, and keeps the ids that the cluster gave it", async () => {
  members =
    '[{"id":18446744073709551615,"peerURLs":["http://127.0.0.1:1"]},{"id":7,"peerURLs":["http://127.0.0.1:2"]}]';
  const joining = "--initial-cluster-state=existing";
  const first = await start(joining);
  expect([first.memberId, first.clusterId]).toEqual([0xffffffffffffffffn, 0xabcn]);
  expect(first.joined.map(({ id }) => id)).toEqual([0xffffffffffffffffn, 7n]);
  expect(first.restored).toMatchObject({
    hardState: { term: 0, vote: 0n, commit: 0 },
    confState: { voters: [], learners: [] },
    entries: [],
    storedFrom: 1,
  });
  await release(first);

  // The member was killed before it received any entries. It does not ask the others again, and accepts entries of the
  // leader.
  members = "";
  const second = await start(joining);
  expect([second.memberId, second.clusterId, second.joined]).toEqual([0xffffffffffffffffn, 0xabcn, []]);
  expect(second.restored).toEqual(first.restored);
  await second.wal.append(batch(entries(1, 3, 5), state(5, 2)));
  await release(second);
  const third = await start(joining);
  expect([...third.restored.entries].map(({ index }) => index)).toEqual([1, 2, 3]);
});

test.each([
  ["--name=c", "couldn't find local name"],
  ["--initial-cluster-state=existing", "cannot fetch cluster info from peer urls"],
])("a first start with %s leaves nothing behind", async (flag, message) => {
  await expect(start(flag)).rejects.toThrow(message);
  expect(await disk.list("/")).toEqual([]);
  expect(backends).toEqual([]);
});
