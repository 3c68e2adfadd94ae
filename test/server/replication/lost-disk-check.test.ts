import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { InternalRaftRequest } from "../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../../raft/types.ts";
import { PeerCallError, type PeerResponse, type PeerTransport } from "../../../src/server/peer/transport.ts";
import { LostDiskCheck, withAnnounced } from "../../../src/server/replication/lost-disk-check.ts";
import { Scope } from "../../../src/server/replication/scope.ts";
import { sleep } from "../../../src/server/replication/timers.ts";
import { memberJson } from "../../../storage/stored-json.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";
import { memberOf } from "../member/fakes.ts";

const OTHERS = [2n, 3n];
const CLUSTER = { "x-etcd-cluster-id": "cdf818194e3a8c32" };

let env: FakeEnv;
let scope: Scope;
/** Peers are down until they get a response to give. */
let answers: Map<bigint, PeerResponse>;
/** Requests are lost, and end with their timeout. */
let isPartitioned: boolean;
let refused: unknown[];
let lostDiskCheck: LostDiskCheck;

function start(callMs: number): void {
  env = new FakeEnv();
  scope = new Scope(env);
  answers = new Map();
  isPartitioned = false;
  refused = [];
  const request: PeerTransport["request"] = async (id, { timeoutMs }) => {
    const takesMs = isPartitioned ? Number.POSITIVE_INFINITY : callMs;
    if (takesMs > 0) await sleep(env, Math.min(takesMs, timeoutMs));
    if (takesMs > timeoutMs) throw new PeerCallError("no answer in time", true);
    return answers.get(id) ?? Promise.reject(new PeerCallError("connection refused", false));
  };
  lostDiskCheck = new LostDiskCheck({
    scope,
    log: silent,
    transport: { request },
    electionMs: 1_000,
    isBootstrapping: true,
    peers: OTHERS,
    check: (members) => {
      if (members.some(({ id, clientURLs }) => id === 1n && clientURLs.length > 0)) throw new Error("has run");
    },
    onRefused: (reason) => refused.push(reason),
  });
  lostDiskCheck.start();
}

function knows(id: bigint, clientURLs: readonly string[]): void {
  const row = memberJson(memberOf(1n, { clientURLs }));
  answers.set(id, { status: 200, headers: CLUSTER, body: Buffer.from(`[${row}]`) });
}

describe("a member with only the first entries of the cluster in its log", () => {
  beforeEach(() => start(0));

  test("accepts messages of a peer only after that peer has answered that it does not know it from before", async () => {
    await env.advance(1_000);
    expect(OTHERS.map((id) => lostDiskCheck.admits(id))).toEqual([false, false]);
    knows(3n, []);
    await env.advance(250);
    expect(OTHERS.map((id) => lostDiskCheck.admits(id))).toEqual([false, true]);
    knows(2n, []);
    await env.advance(250);
    expect(OTHERS.map((id) => lostDiskCheck.admits(id))).toEqual([true, true]);
    expect(refused).toEqual([]);
  });

  test("gets the answer of a peer whose connection and response take several election timeouts", async () => {
    start(4_000);
    knows(2n, []);
    await env.advance(5_500);
    expect(lostDiskCheck.admits(2n)).toBe(true);
  });

  test.each([300, 600, 1_600, 4_000, 7_000])(
    "accepts a peer soon after a partition of %i ms has lost its requests",
    async (partitionMs) => {
      await env.advance(100);
      isPartitioned = true;
      knows(2n, []);
      await env.advance(partitionMs);
      isPartitioned = false;
      await env.advance(1_250);
      expect(lostDiskCheck.admits(2n)).toBe(true);
    },
  );

  test("stops when a peer knows that it has run before, however late that peer starts", async () => {
    knows(2n, []);
    await env.advance(60_000);
    knows(3n, ["http://m1:2379"]);
    await env.advance(250);
    expect(refused).toEqual([new Error("has run")]);
    expect(lostDiskCheck.admits(3n)).toBe(false);
  });

  // For example, the third of three new members starts late. It has received the log from the first one, and therefore
  // knows the client URLs of this member when this member asks it.
  test("does not stop if a late peer knows what it has announced in this life", async () => {
    knows(2n, []);
    await env.advance(250);
    expect(lostDiskCheck.mayAnnounce([])).toBe(true);
    knows(3n, ["http://m1:2379"]);
    await env.advance(1_000);
    expect([refused, lostDiskCheck.admits(3n)]).toEqual([[], true]);
  });

  test("stops if its own log shows a former life when it is about to announce itself", async () => {
    knows(2n, []);
    await env.advance(250);
    expect(lostDiskCheck.mayAnnounce([memberOf(1n, { clientURLs: ["http://m1:2379"] })])).toBe(false);
    expect(refused).toEqual([new Error("has run")]);
  });

  test("ignores invalid responses, and sends no requests after a stop", async () => {
    answers.set(2n, { status: 503, headers: CLUSTER, body: Buffer.from("[]") });
    answers.set(3n, { status: 200, headers: CLUSTER, body: Buffer.from("<html>") });
    await env.advance(5_000);
    expect(OTHERS.map((id) => lostDiskCheck.admits(id))).toEqual([false, false]);
    answers.set(2n, { status: 200, headers: {}, body: Buffer.from('[{"id":1,"clientURLs":["http://m1:2379"]}]') });
    await env.advance(5_000);
    expect(refused).toEqual([]);
    expect(OTHERS.map((id) => lostDiskCheck.admits(id))).toEqual([false, false]);
    scope.end();
    knows(2n, ["http://m1:2379"]);
    await env.advance(5_000);
    expect([refused, lostDiskCheck.admits(2n)]).toEqual([[], false]);
  });

  test("a member that announced itself in an entry that is not applied yet counts as one that has run", () => {
    const member = (id: bigint, clientURLs: readonly string[]) => memberOf(id, { clientURLs });
    const announces = (memberID: bigint): Entry => {
      const clusterMemberAttrSet = { memberID, memberAttributes: { name: "m", clientUrls: [`http://c${memberID}`] } };
      const data = encode(InternalRaftRequest, InternalRaftRequest.create({ ID: 7n, clusterMemberAttrSet }));
      return { type: ENTRY_NORMAL, term: 2, index: 5, data };
    };
    const empty: Entry = { type: ENTRY_NORMAL, term: 2, index: 4, data: Buffer.alloc(0) };
    const applied = [member(1n, []), member(2n, ["http://c2"]), member(3n, [])];
    expect(withAnnounced(applied, () => [empty, announces(1n), announces(2n)])).toEqual([
      member(1n, ["http://c1"]),
      member(2n, ["http://c2"]),
      member(3n, []),
    ]);
    // A member that replays its log from the beginning has not added all members yet.
    for (const partial of [[], applied.slice(0, 1)])
      expect(withAnnounced(partial, () => [announces(1n), announces(3n)])).toBeUndefined();
  });

  test("accepts messages of a member that is no initial member", () => {
    expect(lostDiskCheck.admits(9n)).toBe(true);
  });
});
