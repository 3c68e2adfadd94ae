import { beforeEach, describe, expect, test } from "vitest";
import { createRaft, step, takeReady } from "../../../../raft/raft.ts";
import { ENTRY_CONF_CHANGE, type Entry } from "../../../../raft/types.ts";
import { hexId } from "../../../../src/api/ids.ts";
import { type MemberData, release } from "../../../../src/server/datadir/start/member-data.ts";
import { PeerCallError } from "../../../../src/server/peer/transport.ts";
import { PeerInbox } from "../../../../src/server/replication/peer-inbox.ts";
import type { ClusterMember } from "../../../../src/server/state/machine.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../../storage/store/memory-store.ts";
import { type MemberRecord, memberJson } from "../../../../storage/stored-json.ts";
import type { WalBatch } from "../../../../storage/wal/wal.ts";
import { noise } from "../../../storage/store-fixtures.ts";
import { batch, entries, state } from "../../../storage/wal-fixtures.ts";
import { createMemoryBackend, type MemoryBackend } from "../../../support/memory-backend.ts";
import { createRandom } from "../../../support/random.ts";
import { silent } from "../../../support/silent-logger.ts";
import { addition, member, removal } from "../../datadir/etcd-directory.ts";
import { configWith, Machine } from "../../datadir/machine.ts";
import { type StartDeps, startData } from "../../datadir/start-data.ts";

const URLS = [1, 2, 3].map((port) => `http://127.0.0.1:${port}`);
const PEERS = URLS.map((url, i) => `${"abc"[i]}=${url}`).join();

let disk: MemoryDisk;
let store: MemoryBackend;
let logged: string[];
let reasons: string[];
/** The peer URLs that respond, with their cluster ids. */
let answering: Map<string, string>;
/** Whether those peers, which answer as etcd does, have a leader. */
let haveLeader: boolean;

beforeEach(() => {
  disk = new MemoryDisk();
  store = createMemoryBackend();
  logged = [];
  reasons = [];
  answering = new Map();
  haveLeader = false;
});

function note(fields: { reason?: unknown }, message: string): void {
  logged.push(message);
  if (message.includes("has no effect")) reasons.push(String(fields.reason));
}

const deps: Partial<StartDeps> = {
  log: { ...silent, info: note, warn: note, error: note },
  openBackend: async () => {
    store = store.crash();
    return store;
  },
  askPeer: async (url, path) => {
    const clusterId = answering.get(url);
    if (clusterId === undefined) throw new PeerCallError("nobody there", false);
    const status = path === "/downgrade/enabled" && !haveLeader ? 500 : 200;
    return { status, headers: { "x-etcd-cluster-id": clusterId }, body: Buffer.from("[]") };
  },
};

function start(flags: readonly string[] = [], others: Partial<StartDeps> = {}): Promise<MemberData> {
  const urls = [`--initial-advertise-peer-urls=${URLS[0]}`, `--listen-peer-urls=${URLS[0]}`];
  const config = configWith(`--initial-cluster=${PEERS}`, ...urls, ...flags);
  return startData(config, { ...new Machine(disk).deps, ...deps, ...others });
}

/** Starts without data, and joins a cluster whose only other member is 7. */
function join(id: bigint, isLearner: boolean): Promise<MemberData> {
  disk = new MemoryDisk();
  store = createMemoryBackend();
  const members = `[${memberJson(memberAt(id, 0, isLearner))},${memberJson(memberAt(7n, 1))}]`;
  const askPeer: StartDeps["askPeer"] = async (_url, path) => {
    const body = Buffer.from(path === "/members" ? members : '{"etcdcluster":"3.6.0"}');
    return { status: 200, headers: { "x-etcd-cluster-id": "abc" }, body };
  };
  return start(["--initial-cluster-state=existing", `--initial-cluster=a=${URLS[0]},b=${URLS[1]}`], { askPeer });
}

function memberAt(id: bigint, url: number, isLearner = false): MemberRecord {
  return { ...member(id, isLearner), peerURLs: [`http://127.0.0.1:${url + 1}`] };
}

/** Starts the member, appends the batch, and stops it. */
async function append(added: WalBatch): Promise<void> {
  const booted = await start();
  await booted.wal.append(added);
  await release(booted);
}

/** Empty entries of term 3. */
function blank(first: number, count: number): Entry[] {
  return entries(first, count, 3).map((entry) => ({ ...entry, data: new Uint8Array(0) }));
}

/**
 * A member of a cluster of three that has stopped. Its log ends with entries of term 3 up to 20, of which 12 are known
 * to be committed.
 */
async function ran(apply = 0): Promise<MemberData> {
  const booted = await start();
  await booted.wal.append(batch(blank(4, 17), state(3, 12, 7n)));
  for (const entry of [...booted.restored.entries, ...blank(4, 17)].slice(0, apply)) {
    booted.machine.apply(entry, () => false);
  }
  await booted.backend.flush();
  await release(booted);
  return booted;
}

const force = (): Promise<MemberData> => start(["--force-new-cluster"]);

function expectRaised({ machine: { mvcc } }: MemberData): void {
  expect(mvcc.currentRevision).toBeGreaterThan(1e9);
  expect(mvcc.compactRevision).toBe(mvcc.currentRevision);
}

/** The member starts unchanged, and has used its flag. A start without the flag makes it count again. */
async function expectNoEffect(starting: Promise<MemberData>, reason: string): Promise<void> {
  const booted = await starting;
  expect([membersOf(booted).length, booted.forcedBehind]).toEqual([3, undefined]);
  expect(reasons.at(-1)).toContain(reason);
  await release(booted);
  answering.clear();
  const again = await force();
  expect([membersOf(again).length, reasons.at(-1)]).toEqual([3, "this member has already run with it"]);
  await release(again);
  await release(await start());
}

const membersOf = ({ ahead }: MemberData): bigint[] => ahead.cluster.members().map(({ id }) => id);

/** Runs Raft and the state machine with the data. The member must become the leader of a cluster of one. */
function lead(booted: MemberData): void {
  const raft = createRaft(
    {
      id: booted.memberId,
      electionTicks: 10,
      heartbeatTicks: 1,
      preVote: true,
      checkQuorum: true,
      maxMessageBytes: 1e6,
      maxInflight: 8,
      maxInflightBytes: 1e6,
      maxCommittedBytes: 1e6,
      maxUncommittedBytes: 1e6,
      random: () => 0,
    },
    booted.restored,
  );
  let role = "";
  for (let tick = 0; tick < 30; tick++) {
    step(raft, { kind: "tick" });
    for (let ready = takeReady(raft); ready !== undefined; ready = takeReady(raft)) {
      role = ready.softState?.role ?? role;
      if (ready.persist !== undefined) step(raft, { kind: "persisted", seq: ready.persist.seq });
      for (const entry of ready.committed) {
        const { confChange } = booted.machine.apply(entry, () => false);
        if (confChange !== undefined) step(raft, { kind: "confChange", change: confChange });
        step(raft, { kind: "applied", index: entry.index });
      }
    }
  }
  expect(role).toBe("leader");
  expect(booted.machine.confState).toEqual({ voters: [booted.memberId], learners: [] });
}

describe("--force-new-cluster", () => {
  test.each([0, 5, 12, 20])(
    "keeps the whole log as committed and removes the others (applied: %i)",
    async (applied) => {
      const { memberId, clusterId } = await ran(applied);
      const booted = await force();
      expect([booted.memberId, booted.clusterId]).toEqual([memberId, clusterId]);
      expect(booted.restored.hardState).toEqual({ term: 1_003, vote: memberId, commit: 22 });
      expect([...booted.restored.entries].slice(-2)).toMatchObject([
        { type: ENTRY_CONF_CHANGE, term: 1_003, index: 21 },
        { type: ENTRY_CONF_CHANGE, term: 1_003, index: 22 },
      ]);
      expect(membersOf(booted)).toEqual([memberId]);
      expect(booted.forcedBehind).toEqual({ index: 20, term: 3, revision: 1 });
      expectRaised(booted);
      expect(booted.isBootstrapping).toBe(false);
      expect(logged.filter((line) => line !== "changed the state")).toEqual([
        expect.stringContaining("forcing a new cluster"),
        expect.stringContaining("raised the revision"),
        "the recovered data begins a new timeline",
      ]);
      lead(booted);
      expect(booted.machine.cluster.removed()).toHaveLength(2);
      await release(booted);

      // The changes are on disk. The next start does not need the flag, and the flag has no effect.
      disk = disk.crash(() => 0);
      logged = [];
      const again = await start();
      expect(again.restored.hardState).toEqual(booted.restored.hardState);
      expect(membersOf(again)).toEqual([memberId]);
      await release(again);
      const flagged = await force();
      expect(flagged.restored.hardState).toEqual(booted.restored.hardState);
      expect(flagged.forcedBehind).toBeUndefined();
      expect(logged.filter((line) => line !== "changed the state")).toEqual([
        expect.stringContaining("a cluster of one already"),
      ]);
      await release(flagged);
    },
  );

  test("promotes this member first if it is a learner", async () => {
    await release(await join(8n, true));
    await append(batch([addition(1, memberAt(7n, 1))], state(2, 1)));
    await expect(force()).rejects.toThrow("its log does not reach its own addition");
    await append(batch([addition(2, memberAt(8n, 0, true))], state(2, 2)));
    const forced = await force();
    expect(forced.restored.hardState.commit).toBe(4);
    lead(forced);
  });

  test("is refused without data and for a removed member, and changes nothing", async () => {
    await expect(force()).rejects.toThrow("there is no log of one in /a/member/wal");
    expect(await disk.list("/")).toEqual([]);
    const { memberId } = await ran();
    await append(batch([{ ...removal(21, memberId), term: 3 }]));
    await expect(force()).rejects.toThrow("it was removed from its cluster");
    await release(await start());
  });

  test.for([false, true])(
    "has no effect while a quorum responds, but an etcd of another cluster does not count (leader: %s)",
    async (isLed) => {
      haveLeader = isLed;
      const { clusterId } = await ran();
      answering.set(URLS[1] as string, hexId(clusterId));
      await expectNoEffect(force(), "the quorum is not lost");
      answering.set(URLS[1] as string, "abc");
      expectRaised(await force());
    },
  );

  test("a copy at another address does not start beside a quorum, and its flag still counts afterwards", async () => {
    const { clusterId } = await ran();
    const startCopy = () => start(["--force-new-cluster", "--initial-advertise-peer-urls=http://127.0.0.1:9"]);
    answering.set(URLS[1] as string, hexId(clusterId));
    await expect(startCopy()).rejects.toThrow("the quorum is not lost");
    answering.clear();
    expectRaised(await startCopy());
  });

  test("has no effect while the others still read their data", async () => {
    await ran();
    const askPeer = async () => ({ status: 503, headers: {}, body: Buffer.from("the member is starting\n") });
    await expectNoEffect(start(["--force-new-cluster"], { askPeer }), "the quorum is not lost");
  });

  test("has no effect while a quorum responds of the members before or after an uncommitted change", async () => {
    const { memberId, clusterId, ahead } = await ran();
    const others = ahead.cluster.members().filter(({ id }) => id !== memberId);
    const [second, third] = others as [ClusterMember, ClusterMember];
    for (const [change, answers] of [
      // Two of the three members before the change are a quorum. Two of the four members after it are not.
      [addition(21, memberAt(99n, 8)), second],
      // After the change, this member would not be asked.
      [removal(21, third.id), third],
    ] as const) {
      disk = new MemoryDisk();
      store = createMemoryBackend();
      await ran();
      await append(batch([{ ...change, term: 3 }]));
      answering.set(answers.peerURLs[0] as string, hexId(clusterId));
      await expectNoEffect(force(), `the quorum is not lost: ${hexId(answers.id)}`);
      const forced = await force();
      expectRaised(forced);
      await release(forced);
    }
  });

  test("commits a log that already ends in the removal of all others", async () => {
    const { memberId, ahead } = await ran();
    const others = ahead.cluster.members().filter(({ id }) => id !== memberId);
    await append(batch(others.map(({ id }, at) => ({ ...removal(21 + at, id), term: 3 }))));
    const forced = await force();
    expectRaised(forced);
    lead(forced);
  });

  test("a member that joined later and crashes while it receives these entries starts as usual", async () => {
    const { restored: bootstrapped } = await ran(5);
    const whole = await force();
    const written = [...whole.restored.entries];
    await release(whole);
    const booted = await join(8n, false);
    expect(booted.memberId).toBe(8n);
    const log = [...bootstrapped.entries, ...blank(4, 17), ...written.slice(-2)];
    await booted.wal.append({ hardState: undefined, entries: log.slice(0, -1), mustSync: true });
    await release(booted);
    const again = await start();
    expect(again.restored.entries).toHaveLength(21);
    await release(again);
  });

  test.for([
    ["the flag", 1],
    ["the flag", 2],
    ["--join", 1],
  ] as const)("a torn write is refused without %s, which completes it (%i entries)", async ([flag, count]) => {
    const { memberId } = await ran(5);
    const whole = await force();
    const written = [...whole.restored.entries].slice(-2);
    await release(whole);
    // A torn write leaves an entry without the hard state after it.
    disk = new MemoryDisk();
    store = createMemoryBackend();
    await ran(5);
    await append(batch(written.slice(0, count)));
    await expect(start()).rejects.toThrow(/ends in an incomplete write of --force-new-cluster/);
    const withJoin = configWith(`--join=${URLS}`, "--join-token-file=/token");
    const completed =
      flag === "--join" ? startData({ ...withJoin, electionMs: 0 }, { ...new Machine(disk).deps, ...deps }) : force();
    expect(membersOf(await completed)).toEqual([memberId]);
    if (flag === "the flag") expectRaised(await completed);
    lead(await completed);
  });

  test("members are refused before their removal is applied, and so are unknown senders", async () => {
    const { memberId } = await ran(5);
    const booted = await force();
    const others = booted.machine.cluster.members().filter(({ id }) => id !== memberId);
    const admission = new PeerInbox(booted);
    for (const { id } of others) {
      expect(booted.machine.cluster.isRemoved(id)).toBe(false);
      expect([admission.isRemoved(id), admission.admits(id)]).toEqual([true, false]);
    }
    expect([admission.isRemoved(99n), admission.admits(99n)]).toEqual([false, false]);
    // Without the flag, the cluster has three members. An unknown sender may then be a new member.
    const plain = new PeerInbox({ ...booted, ahead: { index: 0, cluster: booted.machine.cluster } });
    expect([plain.isRemoved(99n), plain.admits(99n)]).toEqual([false, true]);
  });
});

test("a missing state store and a cut log cause an error that says what to do", async () => {
  await ran(20);
  const booted = await start();
  for (let index = 21; index < 120; index++) {
    await booted.wal.append(batch(entries(index, 1, 3, 300), state(3, index, 7n)));
  }
  await booted.wal.cut(110, 1);
  expect(booted.wal.firstIndex).toBeGreaterThan(21);
  await release(booted);
  await expect(start()).rejects.toThrow(/begins at entry \d+, and the state store ends at entry 20/);
  store = createMemoryBackend();
  await expect(start()).rejects.toThrow(/the state store is missing or new\..*quorate heal/);
});

test("a damaged value that the start of a large store skips is found before the other members are removed", async () => {
  const large = { openBackend: (directory: string) => openMemoryStore({ disk, directory, largeBytes: 0 }) };
  const booted = await start([], large);
  for (const entry of booted.restored.entries) booted.machine.apply(entry, () => false);
  booted.machine.mvcc.beginChange();
  booted.machine.mvcc.put("k", noise(createRandom(1), 50_000), 0n);
  booted.machine.mvcc.endChange();
  await booted.backend.flush();
  await release(booted);
  const segment = await disk.open(disk.paths().find((path) => path.endsWith(".seg")) as string);
  await segment?.write(Buffer.alloc(8), 10_000);
  await segment?.close();
  await release(await start([], large));
  await expect(start(["--force-new-cluster"], large)).rejects.toThrow("wrong checksum");
});
