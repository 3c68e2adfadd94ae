/** Makes the same mistakes with a cluster of etcd and one of Quorate, and compares the responses. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { addedMemberIdOf } from "../../../src/api/ids.ts";
import { call } from "../../server/peer/harness.ts";
import type { ApiClient, Rpc, ServiceError } from "../../support/client.ts";
import {
  type Cluster,
  type MemberProcess,
  memberAt,
  type Place,
  quorate,
  startCluster,
} from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { freePorts } from "../../support/ports.ts";
import { joining } from "../../support/reconfigure.ts";

interface Answer {
  readonly asked: string;
  readonly code: number;
  readonly details: string;
}

const UNIMPLEMENTED = 12;
const UNKNOWN = 0x1234n;
/** Longer than the time after which a connected member counts as active. */
const SETTLED_MS = 5_500;
const FRESH_MS = 5_000;

/** The result for the comparison. Ids are omitted, because they differ between the clusters. */
async function outcome(asked: string, promise: Promise<unknown>): Promise<Answer> {
  try {
    await promise;
    return { asked, code: 0, details: "" };
  } catch (error) {
    const { code = -1, details = String(error) } = error as Partial<ServiceError>;
    return { asked, code, details };
  }
}

/**
 * Asks each of the three first members, one after the other, because etcd answers only one of several concurrent
 * changes.
 */
async function everywhere(what: string, ask: (position: number) => Promise<unknown>): Promise<Answer[]> {
  const answers: Answer[] = [];
  for (const position of [0, 1, 2]) answers.push(await outcome(`${what} at ${position}`, ask(position)));
  return answers;
}

class Side {
  readonly cluster: Cluster;
  readonly binary: string;
  readonly learner: Place;

  constructor(cluster: Cluster, binary: string, learner: Place) {
    this.cluster = cluster;
    this.binary = binary;
    this.learner = learner;
  }

  get learnerUrl(): string {
    return `http://127.0.0.1:${this.learner.peer}`;
  }

  static async start(binary: string): Promise<Side> {
    const [client, peer] = (await freePorts(2)) as [number, number];
    return new Side(await startCluster(3, [], binary), binary, { name: "learner", client, peer });
  }

  client(position: number): ApiClient {
    return this.cluster.client(this.cluster.member(position));
  }

  async id(member: MemberProcess): Promise<bigint> {
    return this.idAt(member.peerUrl);
  }

  async idAt(peerUrl: string): Promise<bigint> {
    const { members } = await this.client(0).unary(rpcs.ClusterMemberList, {});
    const found = members.find(({ peerURLs }) => peerURLs.includes(peerUrl));
    if (found === undefined) throw new Error(`no member at ${peerUrl}`);
    return found.ID;
  }

  /** Removes the member that was added with this URL, if there is one. */
  async forget(peerUrl: string): Promise<void> {
    const { members } = await this.client(1).unary(rpcs.ClusterMemberList, {});
    for (const { ID, peerURLs } of members) if (peerURLs.includes(peerUrl)) await this.remove(1, ID);
  }

  add = (at: number, peerURLs: readonly string[], isLearner = false) =>
    this.#change(at, rpcs.ClusterMemberAdd, { peerURLs, isLearner });
  remove = (at: number, ID: bigint) => this.#change(at, rpcs.ClusterMemberRemove, { ID });
  update = (at: number, ID: bigint, peerURLs: readonly string[]) =>
    this.#change(at, rpcs.ClusterMemberUpdate, { ID, peerURLs });
  promote = (at: number, ID: bigint) => this.#change(at, rpcs.ClusterMemberPromote, { ID });

  /**
   * Sends a change when each member has applied everything so far, as a linearizable read shows. The leader of etcd drops a change
   * that arrives before it has applied the last one, and the client then waits until its deadline. Learners refuse the read.
   */
  async #change<Request, Response>(
    at: number,
    rpc: Rpc<Request, Response>,
    request: Partial<Request>,
  ): Promise<Response> {
    const running = this.cluster.members.filter((member) => member.running);
    const list = (member: MemberProcess): Promise<unknown> =>
      this.cluster.client(member).unary(rpcs.ClusterMemberList, { linearizable: true });
    await Promise.allSettled(running.map(list));
    return this.client(at).unary(rpc, request);
  }
}

describe("the responses are those of etcd", () => {
  let sides: readonly [Side, Side];
  let ports: number[];

  beforeAll(async () => {
    ports = await freePorts(4);
    // One after the other, so that the second cluster does not get the same free ports.
    const ours = await Side.start(quorate);
    sides = [ours, await Side.start(etcdBinary)];
  });
  afterAll(() => Promise.all(sides?.map(({ cluster }) => cluster.destroy()) ?? []));

  const url = (position: number): string => `http://127.0.0.1:${ports[position]}`;

  /** Asks both clusters, compares the responses and returns them. */
  async function same<T>(ask: (side: Side) => Promise<T>): Promise<T> {
    const [ours, theirs] = await Promise.all(sides.map(ask));
    expect(ours).toEqual(theirs);
    return ours as T;
  }

  test("a member refuses additions in its first seconds", async () => {
    const said = await same(async (side) => {
      // On a busy machine, the request may come too late. Then the test starts again.
      for (;;) {
        const since = performance.now();
        await side.cluster.restart([side.cluster.member(0)]);
        const answers = [
          await outcome("add", side.add(0, [side.learnerUrl])),
          await outcome("add a learner", side.add(0, [side.learnerUrl], true)),
        ];
        if (performance.now() - since < FRESH_MS) return answers;
        await side.forget(side.learnerUrl);
      }
    });
    expect(said.map(({ details }) => details)).toEqual(Array(2).fill("etcdserver: unhealthy cluster"));
    await sleep(SETTLED_MS);
  });

  test("MemberAdd with invalid URLs", async () => {
    const bad: readonly (readonly string[])[] = [
      [],
      [""],
      ["x"],
      ["127.0.0.1:1"],
      ["http://"],
      ["http://127.0.0.1"],
      ["http://127.0.0.1:1/"],
      ["http://127.0.0.1:1/path"],
      ["http://127.0.0.1:x"],
      ["http://::1:1"],
      ["http://[::1"],
      ["http://a b:1"],
      ["ftp://127.0.0.1:1"],
      ["http://127.0.0.1:1", "tcp://127.0.0.1:2"],
      ["http:127.0.0.1:1"],
      ["://127.0.0.1:1"],
    ];
    const said = await same((side) =>
      Promise.all(bad.map((urls) => outcome(`add ${JSON.stringify(urls)}`, side.add(0, urls)))),
    );
    expect(new Set(said.map(({ code }) => code))).toEqual(new Set([3]));
  });

  test("unknown ids and used URLs", async () => {
    const said = await same(async (side) => {
      const [first, second] = side.cluster.members as readonly [MemberProcess, MemberProcess];
      const id = await side.id(first);
      return [
        await outcome("add a URL that is there", side.add(0, [first.peerUrl])),
        await outcome("add a learner with a URL that is there", side.add(2, [url(0), second.peerUrl], true)),
        await outcome("remove nobody", side.remove(1, UNKNOWN)),
        await outcome("remove 0", side.remove(1, 0n)),
        await outcome("update nobody", side.update(0, UNKNOWN, [url(0)])),
        await outcome("update with another's URL", side.update(0, id, [second.peerUrl])),
        await outcome("update with the own URL", side.update(0, id, [first.peerUrl])),
        ...(await everywhere("promote nobody", (position) => side.promote(position, UNKNOWN))),
        ...(await everywhere("promote a voter", (position) => side.promote(position, id))),
      ];
    });
    expect(new Set(said.map(({ code }) => code))).toEqual(new Set([0, 5, 9]));
  });

  test("starts whose flags do not match the members of the cluster", async () => {
    const attempts = async (side: Side) => {
      const { cluster, binary } = side;
      const { name: _, ...ports } = side.learner;
      const known = cluster.members.map((member) => `${member.name}=${member.peerUrl}`);
      const own = `late=${side.learnerUrl}`;
      const cases: readonly (readonly [initial: readonly string[], says: string])[] = [
        [[own], "cannot fetch cluster info from peer urls"],
        [[own, `other=${url(0)}`], "could not retrieve cluster information from the given URLs"],
        [[own, ...known], "member count is unequal"],
        [[own, known[0] as string], "member count is unequal"],
        [[own, ...known.slice(1)], "no match found for existing member"],
        [known, `couldn't find local name`],
      ];
      const ends = [];
      for (const [initial, says] of cases) {
        const flags = ["--initial-cluster-state=existing"];
        const member = memberAt(cluster.directory, { name: "late", ...ports }, initial.join(), flags, binary);
        member.start();
        ends.push({
          ...(await member.exited()),
          said: member.log.includes(says),
          says,
          left: existsSync(member.dataDir),
        });
      }
      return ends;
    };
    const [ours, theirs] = await Promise.all(sides.map(attempts));
    const bare = (ends: typeof ours) => ends?.map(({ left: _, ...end }) => end);
    expect(bare(ours)).toEqual(bare(theirs));
    expect(new Set(ours?.map(({ code, said, left }) => JSON.stringify({ code, said, left })))).toEqual(
      new Set([JSON.stringify({ code: 1, said: true, left: false })]),
    );
  });

  test("the response of a peer to POST /members/promote", async () => {
    const said = await same(async (side) => {
      const leader = await side.cluster.leader();
      const voter = await side.id(side.cluster.member(0));
      const ask = async (method: string, id: string) => {
        const { status, text, headers } = await call(leader.peerPort, method, `/members/promote/${id}`);
        return { method, status, text: text.replaceAll(String(voter), "ID"), allow: headers.allow };
      };
      return [
        await ask("GET", String(voter)),
        await ask("POST", "x"),
        await ask("POST", ""),
        await ask("POST", "18446744073709551616"),
        await ask("POST", String(UNKNOWN)),
        await ask("POST", String(voter)),
      ];
    });
    expect(said.map(({ status }) => status)).toEqual([405, 404, 404, 404, 404, 412]);
  });

  test("learners: one at a time, promoted only when they have the log, and serving almost nothing", async () => {
    const said = await same(async (side) => {
      const since = Date.now();
      const first = await outcome("add a learner", side.add(0, [side.learnerUrl], true));
      const id = await side.idAt(side.learnerUrl);
      const seconds = Array.from({ length: Math.ceil((Date.now() - since) / 1_000) + 1 }, (_, i) => since + i * 1_000);
      expect(seconds.map((at) => addedMemberIdOf([side.learnerUrl], at))).toContain(id);
      return [
        first,
        await outcome("add another learner", side.add(1, [url(1)], true)),
        ...(await everywhere("promote too early", (position) => side.promote(position, id))),
      ];
    });
    expect(said.map(({ details }) => details).slice(2)).toEqual(
      Array(3).fill("etcdserver: can only promote a learner member which is in sync with leader"),
    );

    const learners = await Promise.all(
      sides.map(async (side) => {
        const known = side.cluster.members.map((member) => `${member.name}=${member.peerUrl}`);
        const initial = [...known, `learner=${side.learnerUrl}`].join(",");
        const member = joining(side.cluster, side.learner, initial, { binary: side.binary });
        await side.cluster.ready([member]);
        return member;
      }),
    );
    const [ours, theirs] = await Promise.all(
      sides.map(async ({ cluster }, which) => {
        const client = cluster.client(learners[which] as MemberProcess);
        const asked = Object.values(rpcs).filter(
          (rpc) => rpc.stream === "unary" && /^\/(etcdserverpb|grpc\.health\.v1)\./.test(rpc.path),
        );
        const answers = await Promise.all(
          asked.map((rpc) => outcome(rpc.path, client.unary(rpc as typeof rpcs.KVPut, {}))),
        );
        const refused = answers.filter(({ details }) => details === "etcdserver: rpc not supported for learner");
        return {
          refused: new Set(refused.map(({ asked }) => asked)),
          codes: new Set(refused.map(({ code }) => code)),
          unserved: new Set(answers.filter(({ code }) => code === UNIMPLEMENTED).map(({ asked }) => asked)),
          serializable: await outcome("serializable read", client.range({ key: "k", serializable: true })),
          isLearner: (await client.status()).isLearner,
        };
      }),
    );
    // Methods that Quorate does not implement yet are not compared. For the others, the code of etcd 3.5 is
    // Unavailable.
    expect(ours?.refused).toEqual(new Set([...(theirs?.refused ?? [])].filter((path) => !ours?.unserved.has(path))));
    expect(ours?.refused.size).toBeGreaterThan(15);
    expect([ours?.codes, theirs?.codes]).toEqual([new Set([9]), new Set([14])]);
    expect(ours?.serializable).toEqual(theirs?.serializable);
    expect([ours?.isLearner, theirs?.isLearner]).toEqual([true, true]);
  });

  test("a promotion at a follower, and a second one, when the member is no learner any more", async () => {
    await same(async (side) => {
      const learner = side.cluster.member(3);
      const id = await side.id(learner);
      const leader = await side.cluster.leader();
      const follower = side.cluster.members.findIndex((member) => member !== leader && member !== learner);
      const said = [await outcome("promote at a follower", side.promote(follower, id))];
      said.push(await outcome("promote again", side.promote(follower, id)));
      const { members } = await side.client(0).unary(rpcs.ClusterMemberList, { linearizable: true });
      return [...said, { asked: "learners", code: 0, details: members.map(({ isLearner }) => isLearner).join() }];
    });
    await sleep(SETTLED_MS);
  });

  test("strict checks: members that have not started, and members that are down", async () => {
    // Four running voters.
    await same(async (side) => [
      await outcome("a fifth that never starts", side.add(0, [url(1)])),
      await outcome("a sixth that never starts", side.add(1, [url(2)])),
      await outcome("a seventh that never starts", side.add(2, [url(3)])),
    ]);
    const said = await same(async (side) => {
      const started = await side.id(side.cluster.member(1));
      return [
        await outcome("an eighth", side.add(0, [url(0)])),
        await outcome("an eighth as a learner", side.add(0, [url(0)], true)),
        await outcome("remove one that runs", side.remove(0, started)),
        await outcome("remove one that never started", side.remove(0, await side.idAt(url(3)))),
        await outcome("remove another", side.remove(1, await side.idAt(url(2)))),
        await outcome("remove the last", side.remove(2, await side.idAt(url(1)))),
      ];
    });
    expect(said.map(({ code }) => code)).toEqual([2, 14, 2, 0, 0, 0]);

    await Promise.all(sides.map((side) => side.cluster.member(3).kill()));
    await sleep(SETTLED_MS);
    const gone = await same(async (side) => {
      const [down, up] = [await side.id(side.cluster.member(3)), await side.id(side.cluster.member(2))];
      return [
        await outcome("add while one of four is down", side.add(0, [url(2)])),
        await outcome("remove one that is up", side.remove(0, up)),
        await outcome("remove the one that is down", side.remove(0, down)),
        await outcome("remove it again", side.remove(1, down)),
        await outcome("update it", side.update(1, down, [url(2)])),
        await outcome("promote it", side.promote(1, down)),
      ];
    });
    expect(gone.map(({ code }) => code)).toEqual([0, 14, 0, 5, 5, 5]);
  });

  test("a member that was removed while it was down learns that at its next start, and exits with 0", async () => {
    const ended = await Promise.all(
      sides.map(async ({ cluster }) => {
        const removed = cluster.member(3);
        removed.start();
        const { code, signal } = await removed.exited();
        const logged = removed.log.includes("the member has been permanently removed from the cluster");
        const advice = removed.log.includes("data-dir used by this member must be removed");
        return { code, signal, logged, advice };
      }),
    );
    expect(ended[0]).toEqual({ code: 0, signal: null, logged: true, advice: true });
    // The member of etcd usually exits with 0, but once it exited with 1.
    expect(ended[1]).toMatchObject({ signal: null, logged: true });
  });

  test("a client that asks a member to remove itself gets the response, and the member exits with 0", async () => {
    await sleep(SETTLED_MS);
    const [ours, theirs] = await Promise.all(
      sides.map(async (side) => {
        const leader = await side.cluster.leader();
        const at = side.cluster.members.findIndex((member) => member !== leader && member.running);
        const follower = side.cluster.member(at);
        const answer = await outcome("remove the member that is asked", side.remove(at, await side.id(follower)));
        return { answer, ...(await follower.exited()) };
      }),
    );
    expect(ours).toMatchObject({ answer: { code: 0 }, code: 0, signal: null });
    // The member of etcd may stop before it has responded.
    expect(theirs).toMatchObject({ code: 0, signal: null });
  });
});
