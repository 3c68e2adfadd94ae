import { beforeEach, describe, expect, test } from "vitest";
import { type AlarmMember, AlarmRequestAlarmAction, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../../src/api/errors.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { CorruptionAlarm } from "../../../../src/server/member/upkeep/corruption-alarm.ts";
import { CorruptionCheck } from "../../../../src/server/member/upkeep/corruption-check.ts";
import type { KvHash } from "../../../../src/server/member/upkeep/kv-hashes.ts";
import { blamed, type Position, positionText } from "../../../../src/server/member/upkeep/store-comparison.ts";
import { PeerCallError } from "../../../../src/server/peer/transport.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { sleep } from "../../../../src/server/replication/timers.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { clusterOf, memberOf, track } from "../fakes.ts";

type Reply = KvHash | string | Error;

let env: FakeEnv;
let scope: Scope;
let revision: number;
/** The response of each member. This member's is the first. */
let hashes: Map<bigint, (revision: number, fresh: boolean) => Reply>;
let stored: KvHash[];
let alarms: AlarmMember[];
let isLeader: boolean;
let errorsLogged: Record<string, unknown>[];
let asked: string[];
/** The positions that other members report. A member without one is an etcd. */
let positions: Map<bigint, Position>;
let headerRevisions: Map<bigint, number>;
let finishedCompaction: number | undefined;
let messages: string[];
/** The time that this member needs for a hash. */
let hashMs: number;
const INDEX = 100;
const REPLICA = 20n;

const hash = (value: number, compactRevision = -1, hashRevision = revision): KvHash => ({
  hash: value,
  compactRevision,
  hashRevision,
});
const log = {
  ...silent,
  info: (_fields: object, message: string) => void messages.push(message),
  error: (fields: object, message: string) => void errorsLogged.push({ ...fields, message }),
};

const CLUSTER = { "x-etcd-cluster-id": "cdf818194e3a8c32" };
/** The id of a member whose responses contain no cluster id, as those of a proxy. */
let behindProxy: bigint;

function start(times: { checkMs?: number; compactionCheckMs?: number }): CorruptionCheck {
  const check = new CorruptionCheck({
    electionMs: 1_000,
    env,
    scope,
    log,
    memberId: 1n,
    cluster: clusterOf(() =>
      [...hashes.keys()].map((id) => memberOf(id, { role: id === REPLICA ? "replica" : "voter" })),
    ),
    alarms: { list: () => alarms, isActive: () => alarms.length > 0 },
    transport: {
      activeSince: (id) => (hashes.get(id)?.(0, false) instanceof Error ? undefined : 0),
      request: async (id, { body }) => {
        const request = JSON.parse(Buffer.from(body ?? []).toString()) as { revision: number; fresh?: boolean };
        asked.push(`${id} ${request.revision}${request.fresh === true ? " fresh" : ""}`);
        const reply = hashes.get(id)?.(request.revision, request.fresh === true) ?? "nobody";
        if (reply instanceof Error) throw reply;
        const position = positions.get(id);
        const own = position === undefined ? {} : { "x-quorate-position": positionText(position) };
        const headers = behindProxy === id ? {} : { ...CLUSTER, ...own };
        if (typeof reply === "string") return { status: 400, headers, body: Buffer.from(`${reply}\n`) };
        const answer = {
          header: { revision: position?.revision ?? headerRevisions.get(id) ?? revision },
          hash: reply.hash,
          compact_revision: reply.compactRevision,
          hash_revision: reply.hashRevision,
        };
        return { status: 200, headers, body: Buffer.from(JSON.stringify(answer)) };
      },
    },
    isLeader: () => isLeader,
    position: () => ({ index: INDEX, revision, keys: 5 }),
    finishedCompaction: () => finishedCompaction,
    hashKv: async (at, fresh) => {
      if (hashMs > 0) await sleep(env, hashMs);
      const reply = hashes.get(1n)?.(at, fresh);
      if (reply instanceof Error) throw reply;
      return reply as KvHash;
    },
    storedHashes: () => stored,
    propose: async ({ alarm }) => {
      expect(alarm?.action).toBe(AlarmRequestAlarmAction.ACTIVATE);
      alarms = [...alarms, { memberID: alarm?.memberID ?? 0n, alarm: alarm?.alarm ?? 0 }];
    },
    checkMs: times.checkMs ?? 0,
    compactionCheckMs: times.compactionCheckMs ?? 0,
    requestTimeoutMs: 7_000,
    limits: DEFAULT_LIMITS,
  });
  check.start();
  return check;
}

const checkStores = (ms: number) => run({ checkMs: 60_000 }, ms);
const checkCompactions = (ms: number) => run({ compactionCheckMs: 60_000 }, ms);

function run(times: Parameters<typeof start>[0], ms: number): Promise<void> {
  start(times);
  return env.advance(ms);
}

const named = (): bigint[] => alarms.map(({ memberID }) => memberID);

beforeEach(() => {
  env = new FakeEnv();
  scope = new Scope(env);
  revision = 10;
  hashes = new Map([1n, 2n, 3n].map((id) => [id, () => hash(77)]));
  stored = [];
  alarms = [];
  isLeader = true;
  behindProxy = 0n;
  errorsLogged = [];
  asked = [];
  positions = new Map();
  headerRevisions = new Map();
  finishedCompaction = undefined;
  messages = [];
  hashMs = 0;
});

describe("N-13: the leader compares all stores", () => {
  test("requests the same revision from each member, read from disk; equal hashes raise no alarm", async () => {
    await checkStores(59_000);
    expect(asked).toEqual([]);
    await env.advance(62_000);
    expect(asked).toEqual(["2 10 fresh", "3 10 fresh", "2 10 fresh", "3 10 fresh"]);
    expect(alarms).toEqual([]);
  });

  test("names the one of three members that differs, logs both hashes, and raises the alarm only once", async () => {
    hashes.set(3n, () => hash(78));
    await checkStores(200_000);
    expect(alarms).toEqual([{ memberID: 3n, alarm: AlarmType.CORRUPT }]);
    expect(errorsLogged).toMatchObject([
      { "corrupt-member-id": "3", "corrupt-hash": 78, "other-members": ["1", "2"], "other-hash": 77, revision: 10 },
    ]);
  });

  test("with one of three members down, two that differ raise the alarm for all members, and the log has both hashes", async () => {
    hashes.delete(3n);
    hashes.set(2n, () => hash(78));
    await checkStores(65_000);
    expect(named()).toEqual([0n]);
    expect(errorsLogged[0]).toMatchObject({ hashes: { 1: 77, 2: 78 } });
  });

  test.each<[string, Reply]>([
    ["has compacted the revision", "mvcc: required revision has been compacted"],
    ["does not reach the revision", "mvcc: required revision is a future revision"],
    ["is down", new PeerCallError("connect ECONNREFUSED", false)],
    ["has another compact revision", { hash: 78, compactRevision: 5, hashRevision: 10 }],
    ["returns another revision", { hash: 78, compactRevision: -1, hashRevision: 9 }],
    ["sends an invalid response", "<html>"],
  ])("ignores a member that %s", async (_what, reply) => {
    hashes.set(3n, () => reply);
    await checkStores(200_000);
    expect([alarms, errorsLogged]).toEqual([[], []]);
  });

  test("ignores a response without a cluster id, which is not from a member", async () => {
    hashes.set(3n, () => hash(78));
    behindProxy = 3n;
    await checkStores(200_000);
    expect([alarms, errorsLogged]).toEqual([[], []]);
  });

  test("repeats the request to a member that is behind until it has caught up", async () => {
    const behindUntil = 63_000;
    hashes.set(3n, () => (env.now() < behindUntil ? "mvcc: required revision is a future revision" : hash(78)));
    await checkStores(72_000);
    expect(named()).toEqual([3n]);
  });

  test("raises no alarm if the hashes are equal the second time", async () => {
    let times = 0;
    hashes.set(3n, () => hash(times++ === 0 ? 78 : 77));
    await checkStores(65_000);
    expect([times, alarms]).toEqual([2, []]);
  });

  test("only the leader compares, and not after its stop", async () => {
    isLeader = false;
    start({ checkMs: 60_000 });
    await env.advance(120_000);
    isLeader = true;
    scope.end();
    await env.advance(120_000);
    expect(asked).toEqual([]);
  });

  test("a slow check runs less often, so that it takes at most a twentieth of the time", async () => {
    hashMs = 6_000;
    await checkStores(60_000 + 6_000 + 120_000);
    expect(asked.filter((each) => each.startsWith("2"))).toHaveLength(1);
    await env.advance(7_000);
    expect(asked.filter((each) => each.startsWith("2"))).toHaveLength(2);
  });

  test("waiting for a member does not put off the next check", async () => {
    hashes.set(3n, () => (env.now() < 66_000 ? "mvcc: required revision is a future revision" : hash(77)));
    await checkStores(60_000 + 6_000 + 61_000);
    expect(asked.filter((each) => each.startsWith("2"))).toHaveLength(2);
  });
});

describe("N-13: a majority never outvotes a store with more data", () => {
  const FUTURE = "mvcc: required revision is a future revision";
  const at = (id: bigint, index: number, its: number, reply: Reply, keys = 5): void => {
    positions.set(id, { index, revision: its, keys });
    hashes.set(id, () => reply);
  };

  test.each<[string, Reply]>([
    ["has another hash", hash(78, -1, 10)],
    ["has compacted the leader's revision", "mvcc: required revision has been compacted"],
  ])("of a follower that %s", async (_what, reply) => {
    at(2n, INDEX, 10, hash(77));
    at(3n, INDEX - 1, 500, reply);
    await checkStores(100_000);
    expect(named()).toEqual([0n]);
    expect(errorsLogged).toMatchObject([{ "fuller-members": ["3"], revisions: { 1: 10, 2: 10, 3: 500 } }]);
    expect(errorsLogged[0]?.["message"]).toContain("m3 (3) has MORE data");
  });

  test("of a member that does not report its position", async () => {
    headerRevisions.set(3n, 500);
    hashes.set(3n, () => hash(78));
    await checkStores(100_000);
    expect(named()).toEqual([0n]);
  });

  test("of a member whose additional keys only the second answers show: the next check decides, on time", async () => {
    at(2n, INDEX, 10, hash(77));
    at(3n, INDEX + 2, 4, FUTURE, 7);
    await checkStores(61_000);
    at(3n, INDEX, 4, FUTURE, 7);
    await env.advance(3_000);
    expect(named()).toEqual([]);
    await env.advance(63_000);
    expect(named()).toEqual([0n]);
  });

  /** The arguments of `at` for members 2 and 3. The leader is at INDEX, with revision 10 and 5 keys. */
  type Peer = [index: number, revision: number, reply: Reply, keys?: number];
  const [SAME, OTHER] = [hash(77, -1, 10), hash(78, -1, 10)];
  const WITH_MORE_KEYS = { "fuller-members": ["3"], keys: { 1: 5, 2: 5, 3: 8 } };

  test.each<[string, Peer, Peer, bigint[], object[]]>([
    [
      "of a leader that others never reach",
      [INDEX, 4, FUTURE],
      [INDEX, 4, FUTURE],
      [0n],
      [{ "fuller-members": ["1"] }],
    ],
    [
      "of a member with more keys and fewer revisions",
      [INDEX, 10, SAME],
      [INDEX, 4, FUTURE, 8],
      [0n],
      [WITH_MORE_KEYS],
    ],
    [
      "of a member with more keys at the same revision",
      [INDEX, 10, SAME],
      [INDEX, 10, OTHER, 8],
      [0n],
      [WITH_MORE_KEYS],
    ],
    ["but a majority with more data names the member with less", [INDEX, 10, SAME], [INDEX + 1, 4, FUTURE], [3n], [{}]],
    ["also if that is the leader", [INDEX, 500, OTHER], [INDEX, 500, OTHER], [1n], [{}]],
    ["and members that are only behind or ahead cause no alarm", [0, 1, FUTURE], [INDEX + 5, 15, SAME], [], []],
  ])("%s", async (_what, second, third, alarmed, logged) => {
    at(2n, ...second);
    at(3n, ...third);
    await checkStores(100_000);
    expect(named()).toEqual(alarmed);
    expect(errorsLogged).toMatchObject(logged);
  });
});

describe("before a member serves clients, it compares its own store", () => {
  async function outcome(): Promise<string> {
    const checked = track(start({}).checkOwnStore());
    await env.advance(10_000);
    return checked.state instanceof Error ? checked.state.message : String(checked.state ?? "equal");
  }

  test("and refuses to start if that differs from the others', without an alarm", async () => {
    hashes.set(1n, () => hash(78));
    expect(await outcome()).toMatch(/^the store of this member differs from that of other members at revision 10 /);
    expect(alarms).toEqual([]);
  });

  test("and starts if it is equal, if another member is wrong, or if no other member answers", async () => {
    expect(await outcome()).toBe("equal");
    hashes.set(3n, () => hash(78));
    expect(await outcome()).toBe("equal");
    for (const id of [2n, 3n]) hashes.set(id, () => new PeerCallError("connect ECONNREFUSED", false));
    expect(await outcome()).toBe("equal");
  });

  test("and asks again at the next revision if a compaction has removed what it reads", async () => {
    hashes.set(1n, (at) => {
      revision = 11;
      return at === 10 ? errors.compacted : hash(77);
    });
    expect(await outcome()).toBe("equal");
    expect(asked).toEqual(["2 11 fresh", "3 11 fresh"]);
  });
});

describe("N-5: the leader compares the hashes that compactions stored", () => {
  const left = (at: number, value = at): KvHash => ({ hash: value, compactRevision: at - 1, hashRevision: at });
  const answering = (wrong: number) => (at: number) => (at === wrong ? left(at, 999) : left(at));

  test("each compaction once, the newest first; if all are equal, older ones are not compared", async () => {
    stored = [left(3), left(5)];
    hashes = new Map([1n, 2n, 3n].map((id) => [id, answering(-1)]));
    await checkCompactions(185_000);
    expect(asked).toEqual(["2 5", "3 5", "2 3", "3 3"]);
    expect(alarms).toEqual([]);
  });

  test("names a member whose hash differs", async () => {
    stored = [left(3), left(5)];
    hashes = new Map([1n, 2n, 3n].map((id) => [id, answering(id === 2n ? 3 : -1)]));
    await checkCompactions(65_000);
    expect(named()).toEqual([2n]);
  });

  test.each([
    ["a follower", 3n],
    ["the leader", 1n],
  ])("compares what a compaction has left if %s restarted during it, once", async (_who, restarted) => {
    finishedCompaction = 5;
    stored = restarted === 1n ? [] : [left(5)];
    const replies = (id: bigint) => (at: number) => (at === 5 && id !== restarted ? left(5) : hash(77, 5, at));
    hashes = new Map([1n, 2n, 3n].map((id) => [id, replies(id)]));
    await checkCompactions(250_000);
    expect(asked).toEqual([...(restarted === 1n ? [] : ["2 5", "3 5"]), "2 10 fresh", "3 10 fresh"]);
    expect([messages, alarms]).toEqual([["finished compaction hash check"], []]);
  });

  test("names a restarted member whose compaction has left other data", async () => {
    finishedCompaction = 5;
    stored = [left(5)];
    hashes = new Map([1n, 2n].map((id) => [id, (at: number) => (at === 5 ? left(5) : hash(77, 5))]));
    hashes.set(3n, (at) => hash(78, 5, at));
    await checkCompactions(65_000);
    expect(named()).toEqual([3n]);
  });

  test("compares a compaction again if a member no longer has its hash", async () => {
    stored = [left(5)];
    hashes = new Map([1n, 2n, 3n].map((id) => [id, answering(-1)]));
    hashes.set(3n, () => hash(4, 5, 5));
    await checkCompactions(65_000);
    hashes.set(3n, answering(-1));
    await env.advance(180_000);
    expect(asked).toEqual(["2 5", "3 5", "2 5", "3 5"]);
    expect(alarms).toEqual([]);
  });
});

test("N-13: members that differ from the majority of all members are wrong; without a majority it can be any", () => {
  const answer = { revision: 1, position: undefined, content: "same or unknown" } as const;
  const ids = (values: number[], members = values.length): bigint[] => {
    const answers = values.map((each, i) => ({ ...answer, id: BigInt(i + 1), hash: each }));
    return blamed(answers, members).map(({ id }) => id);
  };
  expect(ids([])).toEqual([]);
  expect(ids([1])).toEqual([]);
  expect(ids([1, 1])).toEqual([]);
  expect(ids([1, 1], 5)).toEqual([]);
  expect(ids([1, 2])).toEqual([0n]);
  expect(ids([2, 1, 1])).toEqual([1n]);
  expect(ids([2, 1, 1], 4)).toEqual([0n]);
  expect(ids([1, 2, 3])).toEqual([0n]);
  expect(ids([1, 2, 2, 1])).toEqual([0n]);
  expect(ids([1, 2, 2, 3, 2])).toEqual([1n, 4n]);
});

test("N-13: a member knows when the alarm CORRUPT applies to it", () => {
  let active: AlarmMember[] = [];
  const list = { list: () => active, isActive: () => active.length > 0 };
  const corruptionAlarm = new CorruptionAlarm(log, 1n, list);
  let calls = 0;
  corruptionAlarm.onCorrupt(() => calls++);
  active = [{ memberID: 2n, alarm: AlarmType.CORRUPT }];
  corruptionAlarm.applied();
  expect([corruptionAlarm.isCorrupt, calls]).toEqual([false, 0]);
  active = [...active, { memberID: 1n, alarm: AlarmType.CORRUPT }];
  corruptionAlarm.applied();
  corruptionAlarm.applied();
  expect([corruptionAlarm.isCorrupt, calls, errorsLogged.length]).toEqual([true, 1, 1]);
  // This is still known after a restart.
  expect(new CorruptionAlarm(log, 1n, list).isCorrupt).toBe(true);
  active = [{ memberID: 0n, alarm: AlarmType.CORRUPT }];
  expect(new CorruptionAlarm(log, 1n, list).isCorrupt).toBe(true);
  active = [];
  corruptionAlarm.applied();
  expect(corruptionAlarm.isCorrupt).toBe(false);
});

test("a replica that is down does not prevent the comparison after a compaction", async () => {
  hashes.set(REPLICA, () => new PeerCallError("down", false)).set(3n, () => hash(78));
  finishedCompaction = 5;
  await checkCompactions(70_000);
  expect(named()).toEqual([3n]);
});

test("a replica that is removed during the comparison gets no alarm", async () => {
  hashes.set(REPLICA, () => {
    if (asked.filter((each) => each.startsWith(`${REPLICA} `)).length === 2) hashes.delete(REPLICA);
    return hash(78);
  });
  await checkStores(70_000);
  expect([hashes.has(REPLICA), named()]).toEqual([false, []]);
});
