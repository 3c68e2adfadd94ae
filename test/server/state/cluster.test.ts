import { beforeEach, describe, expect, test } from "vitest";
import { ConfChangeType as Type } from "../../../proto/generated/raftpb.ts";
import type { ConfChange } from "../../../raft/types.ts";
import { errors } from "../../../src/api/errors.ts";
import type { Applied } from "../../../src/server/state/machine.ts";
import { learnerJson } from "../../../storage/stored-json.ts";
import { bucketRows, Session, text, unknownCommand } from "./harness.ts";

let session: Session;
beforeEach(async () => {
  session = await Session.open();
});

const BIG = 0xe988c1f577480cd9n;

function change(type: number, nodeId: bigint, url: string | undefined, more = ""): Applied {
  const context = Buffer.from(`{"id":${nodeId},"peerURLs":${url === undefined ? "null" : `["${url}"]`}${more}}`);
  return session.confChange({ type, nodeId, context });
}

const add = (id: bigint, url = `http://m${id}:1`, more = "") => change(Type.ConfChangeAddNode, id, url, more);
const addLearner = (id: bigint, url = `http://m${id}:1`) =>
  change(Type.ConfChangeAddLearnerNode, id, url, ',"isLearner":true,"isPromote":false');
const promote = (id: bigint) => change(Type.ConfChangeAddNode, id, undefined, ',"isPromote":true');
const update = (id: bigint, url = "http://new:1") => change(Type.ConfChangeUpdateNode, id, url);
const remove = (nodeId: bigint) => session.confChange({ type: Type.ConfChangeRemoveNode, nodeId });
const publish = (memberID: bigint, name: string, ...clientUrls: string[]) =>
  session.answer({ clusterMemberAttrSet: { memberID, memberAttributes: { name, clientUrls } } });

function expectRefused(applied: Applied, error: unknown): void {
  expect(applied.result).toEqual({ kind: "error", error });
  expect(applied.confChange).toEqual({ kind: "none" });
}

function names(): string {
  return session.machine.cluster
    .members()
    .map(({ id, role }) => `${id}${role !== "voter" ? "*" : ""}`)
    .join(" ");
}

async function rows(bucket: "members" | "members_removed" | "cluster" | "meta"): Promise<Record<string, string>> {
  return Object.fromEntries((await bucketRows(session.backend, bucket)).map(([key, value]) => [key, text(value)]));
}

describe("membership changes", () => {
  test("N-8: bootstrap entries, with the name in the context; ids beyond 2^63 as decimals and hex", async () => {
    const { confChange, requestId, result, leaderEntry } = add(BIG, "http://127.0.0.1:43180", ',"name":"n1"');
    expect(confChange).toEqual<ConfChange>({ kind: "addVoter", node: BIG });
    expect([requestId, leaderEntry]).toEqual([0n, false]);
    const member = {
      ID: BIG,
      name: "n1",
      peerURLs: ["http://127.0.0.1:43180"],
      clientURLs: [],
      isLearner: false,
    };
    // The header has no revision, and the response lists all members.
    expect(result).toMatchObject({
      kind: "response",
      response: { header: { revision: 0 }, member, members: [member] },
    });
    expect(session.machine.confState).toEqual({ voters: [BIG], learners: [] });
    expect(await rows("members")).toEqual({
      e988c1f577480cd9: `{"id":${BIG},"peerURLs":["http://127.0.0.1:43180"],"name":"n1"}`,
    });
    expect((await rows("meta"))["confState"]).toBe(`{"voters":[${BIG}],"auto_leave":false}`);
  });

  test("add, add as learner, promote, update, remove: members, confState and what raft is told", async () => {
    add(3n);
    add(1n);
    expect(addLearner(2n).confChange).toEqual({ kind: "addLearner", node: 2n });
    expect(names()).toBe("1 2* 3");
    expect(session.machine.confState).toEqual({ voters: [1n, 3n], learners: [2n] });
    expect((await rows("meta"))["confState"]).toBe('{"voters":[1,3],"learners":[2],"auto_leave":false}');

    const promoted = promote(2n);
    expect(promoted.confChange).toEqual({ kind: "addVoter", node: 2n });
    expect(promoted.result).toMatchObject({
      response: { members: [{ ID: 1n }, { ID: 2n, isLearner: false }, { ID: 3n }] },
    });
    expect(session.machine.confState).toEqual({ voters: [1n, 2n, 3n], learners: [] });
    expect(session.machine.cluster.member(2n)?.peerURLs).toEqual(["http://m2:1"]);

    expect(update(1n, "http://new:1").confChange).toEqual({ kind: "none" });
    expect(session.machine.cluster.member(1n)?.peerURLs).toEqual(["http://new:1"]);

    const removed = remove(3n);
    expect(removed.confChange).toEqual({ kind: "remove", node: 3n });
    expect(removed.result).toMatchObject({ response: { members: [{ ID: 1n }, { ID: 2n }] } });
    expect(names()).toBe("1 2");
    expect(session.machine.confState).toEqual({ voters: [1n, 2n], learners: [] });
    expect(await rows("members_removed")).toEqual({ "3": "removed" });
  });

  test("an update changes the peer URLs and nothing else, of a learner too", () => {
    add(1n);
    addLearner(2n);
    publish(2n, "l", "http://c:1");
    update(2n, "http://new:1");
    expect(session.machine.cluster.member(2n)).toEqual({
      id: 2n,
      name: "l",
      peerURLs: ["http://new:1"],
      clientURLs: ["http://c:1"],
      role: "learner" as const,
    });
  });

  test("a removed id is refused for good, for every kind of change", async () => {
    add(1n);
    add(2n);
    remove(2n);
    for (const again of [add, addLearner, promote, update, remove]) expectRefused(again(2n), errors.memberNotFound);
    await session.reopen();
    expect([session.machine.cluster.isRemoved(2n), session.machine.cluster.isRemoved(1n)]).toEqual([true, false]);
    expectRefused(add(2n), errors.memberNotFound);
    expect(names()).toBe("1");
  });

  test("what is invalid at apply is no change to raft and an error to the proposer", () => {
    add(1n);
    add(2n);
    addLearner(3n);
    expectRefused(add(1n, "http://other:1"), errors.memberExists);
    expectRefused(add(9n, "http://m2:1"), errors.peerUrlExists);
    expectRefused(addLearner(9n, "http://m2:1"), errors.peerUrlExists);
    expectRefused(addLearner(9n), errors.tooManyLearners);
    expectRefused(promote(9n), errors.memberNotFound);
    expectRefused(promote(1n), errors.memberNotLearner);
    expectRefused(update(9n, "http://x:1"), errors.memberNotFound);
    expectRefused(update(1n, "http://m2:1"), errors.peerUrlExists);
    expectRefused(remove(9n), errors.memberNotFound);
    expect(update(1n, "http://m1:1").result.kind).toBe("response");
    expect(names()).toBe("1 2 3*");
    expect(session.machine.confState).toEqual({ voters: [1n, 2n], learners: [3n] });
  });

  test("the limit for learners is that of the entry, not that of the member which applies it", async () => {
    session = await Session.open(9);
    add(1n);
    const proposed = (id: bigint, maxLearners: number) => {
      const url = [`http://m${id}:1`];
      const json = learnerJson({ id, name: "", peerURLs: url, clientURLs: [], role: "learner" }, maxLearners);
      return session.confChange({ type: Type.ConfChangeAddLearnerNode, nodeId: id, context: Buffer.from(json) });
    };
    expectRefused(proposed(2n, 0), errors.tooManyLearners);
    expect(proposed(2n, 1).result.kind).toBe("response");
    expectRefused(proposed(3n, 1), errors.tooManyLearners);
    expect(proposed(3n, 2).result.kind).toBe("response");
    expect(names()).toBe("1 2* 3*");
    expect(JSON.stringify(await rows("members"))).not.toContain("maxLearners");
  });

  test("the member's own limit counts for entries without one, which members of etcd write", async () => {
    session = await Session.open(2);
    add(1n);
    addLearner(2n);
    addLearner(3n);
    expectRefused(addLearner(4n), errors.tooManyLearners);
    expect(names()).toBe("1 2* 3*");
  });

  test("the last voter stays: a cluster without one could never agree again", () => {
    add(1n);
    addLearner(2n);
    expectRefused(remove(1n), errors.notEnoughStartedMembers);
    expect(remove(2n).confChange).toEqual({ kind: "remove", node: 2n });
  });

  test("contexts and types that this version does not know stop the member", async () => {
    add(1n);
    const at = (type: number, nodeId: bigint, json: string) =>
      session.confChange({ type, nodeId, context: Buffer.from(json), id: 77n });
    for (const json of [
      "",
      "{",
      "[]",
      "null",
      "7",
      '{"id":"2"}',
      '{"id":2.5}',
      '{"id":3,"peerURLs":[]}',
      "\xff\xfe",
      '{"id":2,"peerURLs":["a",1]}',
      '{"id":-2}',
      '{"id":2,"isLearner":1}',
      '{"id":2,"peerURLs":[],"isLearner":true}',
    ]) {
      expect(await unknownCommand(session, () => at(Type.ConfChangeAddNode, 2n, json))).toContain(
        "(type 0) of member 2",
      );
    }
    remove(7n);
    for (const [type, id, json] of [
      [Type.ConfChangeAddLearnerNode, 2n, '{"id":2}'],
      [Type.ConfChangeUpdateNode, 1n, '{"id":2}'],
      [9, 2n, '{"id":2}'],
      [9, 7n, ""],
      [Type.ConfChangeAddNode, 0n, '{"id":0}'],
    ] as const) {
      const what = `an unknown change (type ${type}) of member ${id}`;
      expect(await unknownCommand(session, () => at(type, id, json))).toBe(what);
    }
    const format = "a membership change in an unknown format (entry type";
    expect(await unknownCommand(session, () => session.apply(new Uint8Array(), 1))).toBe(`${format} 1)`);
    expect(await unknownCommand(session, () => session.apply(Buffer.from([0xff]), 1))).toBe(`${format} 1)`);
    // EntryConfChangeV2, which no server of etcd 3.x writes.
    expect(await unknownCommand(session, () => session.apply(Buffer.from([0x08, 0x01]), 2))).toBe(`${format} 2)`);
    expect(names()).toBe("1");
  });
});

describe("attributes of members, and the cluster version", () => {
  beforeEach(() => {
    add(1n);
    add(BIG, "http://big:1");
  });

  test("cluster_member_attr_set", async () => {
    publish(BIG, "n<1>", "http://c:1", "http://d:1");
    expect(session.machine.cluster.member(BIG)).toMatchObject({
      name: "n<1>",
      clientURLs: ["http://c:1", "http://d:1"],
    });
    expect((await rows("members"))["e988c1f577480cd9"]).toBe(
      `{"id":${BIG},"peerURLs":["http://big:1"],"name":"n\\u003c1\\u003e","clientURLs":["http://c:1","http://d:1"]}`,
    );
    remove(BIG);
    const attributes = { memberID: BIG, memberAttributes: { name: "late", clientUrls: [] } };
    expect(session.error({ clusterMemberAttrSet: attributes })).toBe(errors.memberNotFound);
    session.answer({ clusterMemberAttrSet: { memberID: 1n, memberAttributes: undefined } });
  });

  test("N-8: cluster version, and from 3.6 on the version of the store's format", async () => {
    expect(session.machine.cluster.version).toBeUndefined();
    session.answer({ clusterVersionSet: { ver: "3.5.0" } });
    expect(await rows("cluster")).toEqual({ clusterVersion: "3.5.0" });
    expect((await rows("meta"))["storageVersion"]).toBeUndefined();
    session.answer({ clusterVersionSet: { ver: "3.6.0" } });
    expect((await rows("meta"))["storageVersion"]).toBe("3.6.0");
    await session.reopen();
    expect(session.machine.cluster.version).toBe("3.6.0");
    session.answer({ clusterVersionSet: { ver: "3.5.0" } });
    expect((await rows("meta"))["storageVersion"]).toBeUndefined();
    for (const ver of ["", "3", "3.6", "3.06.0", "a.b.c", "3.6.0-alpha", "3.6.0\n", "99999999.0.0", "3.8.0", "4.0.0"]) {
      const set = () => session.command({ clusterVersionSet: { ver } });
      expect(await unknownCommand(session, set)).toBe(`the cluster version "${ver}"`);
    }
    expect(session.machine.cluster.version).toBe("3.5.0");
  });

  test("N-15: downgrade info", async () => {
    expect(session.machine.cluster.downgrade).toEqual({ enabled: false, targetVersion: "" });
    session.answer({ downgradeInfoSet: { enabled: true, ver: "3.5.0" } });
    expect((await rows("cluster"))["downgrade"]).toBe('{"target-version":"3.5.0","enabled":true}');
    await session.reopen();
    expect(session.machine.cluster.downgrade).toEqual({ enabled: true, targetVersion: "3.5.0" });
    session.answer({ downgradeInfoSet: { enabled: false, ver: "3.5.0" } });
    expect((await rows("cluster"))["downgrade"]).toBe('{"target-version":"","enabled":false}');
    session.answer({ downgradeVersionTest: { ver: "3.4.0" } });
  });
});

test("a restart finds members, versions and confState again", async () => {
  add(BIG, "http://a:1", ',"name":"n1"');
  add(5n);
  addLearner(6n);
  publish(5n, "ü\u2028", "http://c:1");
  const before = [session.machine.cluster.members(), session.machine.confState, session.machine.appliedIndex];
  await session.reopen();
  expect([session.machine.cluster.members(), session.machine.confState, session.machine.appliedIndex]).toEqual(before);
});
