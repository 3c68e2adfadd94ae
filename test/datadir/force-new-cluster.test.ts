import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../proto/codec.ts";
import { ConfChange, ConfChangeType } from "../../proto/generated/raftpb.ts";
import { createRaft, step, takeReady } from "../../raft/raft.ts";
import { ENTRY_CONF_CHANGE, type Entry } from "../../raft/types.ts";
import { hexId } from "../../src/api/ids.ts";
import { type Config, parseConfig } from "../../src/config/config.ts";
import { type BootDeps, bootstrap } from "../../src/datadir/bootstrap.ts";
import type { MemberData } from "../../src/datadir/member-data.ts";
import { PeerCallError } from "../../src/peer/transport.ts";
import { Admission } from "../../src/replica/admission.ts";
import type { ClusterMember } from "../../src/state/machine.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { memberJson } from "../../storage/stored-json.ts";
import { FakeEnv } from "../platform/fake-env.ts";
import { createMemoryBackend, type MemoryBackend } from "../storage/memory-backend.ts";
import { batch, chooser, entries, state } from "../storage/wal-fixtures.ts";

const URLS = [1, 2, 3].map((port) => `http://127.0.0.1:${port}`);
const PEERS = URLS.map((url, i) => `${"abc"[i]}=${url}`).join();

let disk: MemoryDisk;
let store: MemoryBackend;
let logged: { readonly fields: object; readonly message: string }[];
/** The peer URLs that respond, with their cluster ids. */
let answering: Map<string, string>;

beforeEach(() => {
  disk = new MemoryDisk();
  store = createMemoryBackend();
  logged = [];
  answering = new Map();
});

function configOf(...flags: string[]): Config {
  const parsed = parseConfig(
    [
      "--data-dir=/a",
      "--name=a",
      `--initial-cluster=${PEERS}`,
      `--initial-advertise-peer-urls=${URLS[0]}`,
      `--listen-peer-urls=${URLS[0]}`,
      "--wal-segment-bytes=8192",
      ...flags,
    ],
    {},
    () => "",
  );
  if (parsed.kind !== "run") throw new Error(`parsed as ${parsed.kind}`);
  return parsed.config;
}

const note = (fields: object, message: string): void => void logged.push({ fields, message });

function deps(): BootDeps {
  return {
    env: new FakeEnv(),
    disk,
    log: { debug: () => undefined, info: note, warn: note, error: note },
    openBackend: async () => {
      store = store.crash();
      return store;
    },
    askPeer: async (url) => {
      const clusterId = answering.get(url);
      if (clusterId === undefined) throw new PeerCallError("nobody there", false);
      return { status: 200, headers: { "x-etcd-cluster-id": clusterId }, body: Buffer.from("[]") };
    },
    resolveHost: async (host) => host,
  };
}

async function close({ wal, backend, unlock }: MemberData): Promise<void> {
  await wal.close();
  await backend.close();
  await unlock();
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
  const booted = await bootstrap(configOf(), deps());
  await booted.wal.append(batch(blank(4, 17), state(3, 12, 7n)));
  for (const entry of [...booted.restored.entries, ...blank(4, 17)].slice(0, apply)) {
    booted.machine.apply(entry, () => false);
  }
  await booted.backend.flush();
  await close(booted);
  return booted;
}

const force = (): Promise<MemberData> => bootstrap(configOf("--force-new-cluster"), deps());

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
      expect(booted.restored.entries.slice(-2)).toMatchObject([
        { type: ENTRY_CONF_CHANGE, term: 1_003, index: 21 },
        { type: ENTRY_CONF_CHANGE, term: 1_003, index: 22 },
      ]);
      expect(membersOf(booted)).toEqual([memberId]);
      expect(booted.forcedBehind).toEqual({ index: 20, term: 3 });
      expect(booted.isFounding).toBe(false);
      expect(logged.map(({ message }) => message)).toEqual([expect.stringContaining("forcing a new cluster")]);
      lead(booted);
      expect(booted.machine.cluster.removed()).toHaveLength(2);
      await close(booted);

      // The changes are on disk. The next start does not need the flag, and the flag has no effect.
      disk = disk.crash(() => 0);
      logged = [];
      const again = await bootstrap(configOf(), deps());
      expect(again.restored.hardState).toEqual(booted.restored.hardState);
      expect(membersOf(again)).toEqual([memberId]);
      await close(again);
      const flagged = await force();
      expect(flagged.restored.hardState).toEqual(booted.restored.hardState);
      expect(flagged.forcedBehind).toBeUndefined();
      expect(logged.map(({ message }) => message)).toEqual([expect.stringContaining("a cluster of one already")]);
      await close(flagged);
    },
  );

  test("promotes this member first if it is a learner", async () => {
    const { memberId, clusterId } = await bootstrap(configOf(), deps());
    disk = new MemoryDisk();
    store = createMemoryBackend();
    answering.set(URLS[1] as string, hexId(clusterId));
    const joining = { ...deps() };
    const list = `[${memberJson({ id: memberId, name: "", peerURLs: [URLS[0] as string], clientURLs: [], isLearner: true })},{"id":7,"peerURLs":["${URLS[1]}"]}]`;
    joining.askPeer = async (_url, path) => ({
      status: 200,
      headers: { "x-etcd-cluster-id": hexId(clusterId) },
      body: Buffer.from(path === "/members" ? list : path === "/version" ? '{"etcdcluster":"3.6.0"}' : "false"),
    });
    const two = `--initial-cluster=a=${URLS[0]},b=${URLS[1]}`;
    const booted = await bootstrap(configOf("--initial-cluster-state=existing", two), joining);
    const added = (index: number, id: bigint, url: string, isLearner: boolean): Entry => ({
      type: ENTRY_CONF_CHANGE,
      term: 2,
      index,
      data: encode(
        ConfChange,
        ConfChange.create({
          type: isLearner ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode,
          nodeId: id,
          context: Buffer.from(memberJson({ id, name: "", peerURLs: [url], clientURLs: [], isLearner })),
        }),
      ),
    });
    const log = [added(1, 7n, URLS[1] as string, false), added(2, memberId, URLS[0] as string, true)];
    await booted.wal.append(batch(log.slice(0, 1), state(2, 1)));
    await close(booted);
    answering.clear();
    await expect(force()).rejects.toThrow("its log does not reach its own addition");

    const more = await bootstrap(configOf(), deps());
    await more.wal.append(batch(log.slice(1), state(2, 2)));
    await close(more);
    const forced = await force();
    expect(forced.restored.hardState.commit).toBe(4);
    lead(forced);
  });

  test("is refused without data and for a removed member, and changes nothing", async () => {
    await expect(force()).rejects.toThrow("there is no log of one in /a/member/wal");
    expect(await disk.list("/")).toEqual([]);
    const { memberId } = await ran();
    const booted = await bootstrap(configOf(), deps());
    const data = encode(ConfChange, ConfChange.create({ type: ConfChangeType.ConfChangeRemoveNode, nodeId: memberId }));
    await booted.wal.append(batch([{ type: ENTRY_CONF_CHANGE, term: 3, index: 21, data }]));
    await close(booted);
    await expect(force()).rejects.toThrow("it was removed from its cluster");
    await close(await bootstrap(configOf(), deps()));
  });

  test("is refused while a quorum responds, but a member of another cluster does not count", async () => {
    const { clusterId } = await ran();
    answering.set(URLS[1] as string, hexId(clusterId));
    await expect(force()).rejects.toThrow("the quorum is not lost");
    answering.set(URLS[1] as string, "abc");
    await close(await force());
  });

  test("is refused while a quorum responds of the members before or after an uncommitted change", async () => {
    const { memberId, clusterId, ahead } = await ran();
    const others = ahead.cluster.members().filter(({ id }) => id !== memberId);
    const [second, third] = others as [ClusterMember, ClusterMember];
    const add: Partial<ConfChange> = {
      type: ConfChangeType.ConfChangeAddNode,
      nodeId: 99n,
      context: Buffer.from(
        memberJson({ id: 99n, name: "", peerURLs: ["http://127.0.0.1:9"], clientURLs: [], isLearner: false }),
      ),
    };
    const remove = { type: ConfChangeType.ConfChangeRemoveNode, nodeId: third.id };
    const before = { disk, store };
    for (const [change, answers] of [
      // Two of the three members before the change are a quorum. Two of the four members after it are not.
      [add, second],
      // After the change, this member would not be asked.
      [remove, third],
    ] as const) {
      disk = before.disk.crash(() => 0);
      store = before.store;
      answering.clear();
      const booted = await bootstrap(configOf(), deps());
      const data = encode(ConfChange, ConfChange.create(change));
      await booted.wal.append(batch([{ type: ENTRY_CONF_CHANGE, term: 3, index: 21, data }]));
      await close(booted);
      answering.set(answers.peerURLs[0] as string, hexId(clusterId));
      await expect(force()).rejects.toThrow(`the quorum is not lost: ${hexId(answers.id)}`);
      answering.clear();
      await close(await force());
    }
  });

  test("a member that joined later and crashes while it receives these entries starts as usual", async () => {
    const { restored: founded } = await ran(5);
    const whole = await force();
    const written = whole.restored.entries;
    await close(whole);
    disk = new MemoryDisk();
    store = createMemoryBackend();
    const list = `[{"id":7,"peerURLs":["${URLS[1]}"]},{"id":8,"peerURLs":["${URLS[0]}"]}]`;
    const joining = {
      ...deps(),
      askPeer: async (_url: string, path: string) => ({
        status: 200,
        headers: { "x-etcd-cluster-id": hexId(whole.clusterId) },
        body: Buffer.from(path === "/members" ? list : path === "/version" ? '{"etcdcluster":"3.6.0"}' : "false"),
      }),
    };
    const two = `--initial-cluster=a=${URLS[0]},b=${URLS[1]}`;
    const booted = await bootstrap(configOf("--initial-cluster-state=existing", two), joining);
    expect(booted.memberId).toBe(8n);
    const log = [...founded.entries, ...blank(4, 17), ...written.slice(-2)];
    await booted.wal.append({ hardState: undefined, entries: log.slice(0, -1), mustSync: true });
    await close(booted);
    const again = await bootstrap(configOf(), deps());
    expect(again.restored.entries).toHaveLength(21);
    await close(again);
  });

  test("after a crash at any operation the member starts, and the flag completes the change", async () => {
    const { memberId } = await ran(5);
    const before = disk.crash(() => 0);
    for (let at = 1; ; at++) {
      let isOver = false;
      for (const seed of [1, 2, 3]) {
        disk = before.crash(() => 0);
        let operations = 0;
        disk.before = () => {
          if (++operations > at) throw new Error("power failure");
        };
        const done = await force().then(
          () => true,
          () => false,
        );
        isOver ||= done;
        const choose = chooser(1_000 * at + seed);
        const survivor = disk.crash(choose);
        disk = survivor.crash(() => 0);
        const plain = await bootstrap(configOf(), deps()).catch((error: unknown) => error);
        if (plain instanceof Error) {
          expect(done).toBe(false);
          expect(plain.message).toMatch(/start this member with --force-new-cluster again/);
        } else {
          const booted = plain as MemberData;
          expect(booted.restored.entries.at(-1)?.index).toBeGreaterThanOrEqual(20);
          if (done) expect(membersOf(booted)).toEqual([memberId]);
        }
        disk = survivor;
        const forced = await force();
        expect(membersOf(forced)).toEqual([memberId]);
        expect(forced.restored.entries.map(({ index }) => index).slice(0, 15)).toEqual(
          Array.from({ length: 15 }, (_, i) => 6 + i),
        );
        lead(forced);
      }
      if (isOver) break;
    }
  });

  test("a log that ends in a part of the write is refused without the flag, which completes the change", async () => {
    const { memberId } = await ran(5);
    const whole = await force();
    const written = whole.restored.entries.slice(-2);
    await close(whole);
    // A torn write leaves an entry without the hard state after it.
    disk = new MemoryDisk();
    store = createMemoryBackend();
    await ran(5);
    const booted = await bootstrap(configOf(), deps());
    await booted.wal.append({ hardState: undefined, entries: written.slice(0, 1), mustSync: true });
    await close(booted);
    await expect(bootstrap(configOf(), deps())).rejects.toThrow(/ends in an incomplete write of --force-new-cluster/);
    expect(membersOf(await force())).toEqual([memberId]);
  });

  test("members are refused before their removal is applied, and so are unknown senders", async () => {
    const { memberId } = await ran(5);
    const booted = await force();
    const others = booted.machine.cluster.members().filter(({ id }) => id !== memberId);
    const admission = new Admission(memberId, booted.machine, booted.ahead);
    for (const { id } of others) {
      expect(booted.machine.cluster.isRemoved(id)).toBe(false);
      expect([admission.isRemoved(id), admission.admits(id)]).toEqual([true, false]);
    }
    expect([admission.isRemoved(99n), admission.admits(99n)]).toEqual([false, false]);
    // Without the flag, the cluster has three members. An unknown sender may then be a new member.
    const plain = new Admission(memberId, booted.machine, { index: 0, cluster: booted.machine.cluster });
    expect([plain.isRemoved(99n), plain.admits(99n)]).toEqual([false, true]);
  });
});

test("a missing state store and a cut log cause an error that says what to do", async () => {
  await ran(20);
  const booted = await bootstrap(configOf(), deps());
  for (let index = 21; index < 120; index++) {
    await booted.wal.append(batch(entries(index, 1, 3, 300), state(3, index, 7n)));
  }
  await booted.wal.cut(110, 1);
  expect(booted.wal.firstIndex).toBeGreaterThan(21);
  await close(booted);
  await expect(bootstrap(configOf(), deps())).rejects.toThrow(
    /begins at entry \d+, and the state store ends at entry 20/,
  );
  store = createMemoryBackend();
  await expect(bootstrap(configOf(), deps())).rejects.toThrow(
    /the state store is missing or new\..*quorate rebuild --data-dir DATA-DIR --endpoints/,
  );
});
