import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import * as pb from "../../../proto/generated/etcdserverpb.ts";
import { ConfChange, ConfChangeType } from "../../../proto/generated/raftpb.ts";
import { AssertionError } from "../../../raft/assert.ts";
import { errors } from "../../../src/api/errors.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { isKnownCommand } from "../../../src/server/state/entry.ts";
import { CONSISTENT_INDEX, decodeUint64, encodeUint64, TERM } from "../../../storage/schema.ts";
import { compare, dump, op, putRequest, Session, unknownCommand } from "./harness.ts";

const AUTH_READS = ["authStatus", "authUserGet", "authUserList", "authRoleGet", "authRoleList"];

const everyPayload: Required<Omit<Command, "history">> = {
  range: pb.RangeRequest.create({ key: "a" }),
  put: putRequest("a"),
  deleteRange: pb.DeleteRangeRequest.create({ key: "a" }),
  txn: pb.TxnRequest.create(),
  compaction: pb.CompactionRequest.create(),
  leaseGrant: pb.LeaseGrantRequest.create({ ID: 1n, TTL: 9 }),
  leaseRevoke: pb.LeaseRevokeRequest.create({ ID: 1n }),
  leaseCheckpoint: pb.LeaseCheckpointRequest.create(),
  alarm: pb.AlarmRequest.create(),
  authEnable: pb.AuthEnableRequest.create(),
  authDisable: pb.AuthDisableRequest.create(),
  authStatus: pb.AuthStatusRequest.create(),
  authenticate: pb.InternalAuthenticateRequest.create(),
  authUserAdd: pb.AuthUserAddRequest.create(),
  authUserDelete: pb.AuthUserDeleteRequest.create(),
  authUserGet: pb.AuthUserGetRequest.create(),
  authUserChangePassword: pb.AuthUserChangePasswordRequest.create(),
  authUserGrantRole: pb.AuthUserGrantRoleRequest.create(),
  authUserRevokeRole: pb.AuthUserRevokeRoleRequest.create(),
  authUserList: pb.AuthUserListRequest.create(),
  authRoleList: pb.AuthRoleListRequest.create(),
  authRoleAdd: pb.AuthRoleAddRequest.create(),
  authRoleDelete: pb.AuthRoleDeleteRequest.create(),
  authRoleGet: pb.AuthRoleGetRequest.create(),
  authRoleGrantPermission: pb.AuthRoleGrantPermissionRequest.create(),
  authRoleRevokePermission: pb.AuthRoleRevokePermissionRequest.create(),
  clusterVersionSet: { ver: "3.6.0" },
  clusterMemberAttrSet: { memberID: 1n, memberAttributes: undefined },
  downgradeInfoSet: { enabled: false, ver: "" },
  downgradeVersionTest: { ver: "" },
};

let session: Session;
beforeEach(async () => {
  session = await Session.open();
});

const encoded = (request: pb.InternalRaftRequest): Buffer => encode(pb.InternalRaftRequest, request);
const NO_EFFECT = {
  index: 1,
  requestId: 0n,
  result: { kind: "none" },
  events: [],
  earlierEvents: 0,
  confChange: undefined,
  leases: [],
};

function addMember(id: bigint): void {
  const context = Buffer.from(`{"id":${id},"peerURLs":["http://m${id}:1"]}`);
  session.confChange({ type: ConfChangeType.ConfChangeAddNode, nodeId: id, context });
}

function storedPoint(): (number | undefined)[] {
  return [CONSISTENT_INDEX, TERM].map((key) => {
    const value = session.backend.get("meta", key);
    return value && decodeUint64(value);
  });
}

describe("every entry", () => {
  test("an empty entry is the first of a new leader", () => {
    expect(session.apply(new Uint8Array())).toEqual({ ...NO_EFFECT, revision: 1, leaderEntry: true });
    expect(session.command({ put: putRequest("a") }).leaderEntry).toBe(false);
  });

  test("index and term are staged with every entry, whatever its content and result", () => {
    const apply = (data: Uint8Array, type: 0 | 1, term: number) => {
      const index = session.machine.appliedIndex + 1;
      session.machine.apply({ index, term, type, data }, () => false);
      expect(storedPoint()).toEqual([index, term]);
      expect([session.machine.appliedIndex, session.machine.appliedTerm]).toEqual([index, term]);
    };
    apply(new Uint8Array(), 0, 1);
    apply(encoded({ put: putRequest("a") }), 0, 2);
    apply(encode(ConfChange, ConfChange.create({ type: 1, nodeId: 5n })), 1, 3);
  });

  test("the request id is ID if it is set, otherwise header.ID, and the id of a ConfChange", () => {
    const put = putRequest("a");
    const header = pb.RequestHeader.create({ ID: 2n ** 64n - 1n });
    const id = (request: Partial<pb.InternalRaftRequest>) => session.apply(encoded({ put, ...request })).requestId;
    expect(id({ header })).toBe(2n ** 64n - 1n);
    expect(id({ header, ID: 5n })).toBe(5n);
    expect(id({})).toBe(0n);
    expect(session.confChange({ id: 9n, type: 1 }).requestId).toBe(9n);
  });

  test("an entry that was applied has no effect when it comes again", async () => {
    const first = session.entry(encoded({ put: putRequest("a") }));
    session.machine.apply(first, () => true);
    addMember(1n);
    const before = await dump(session.backend);
    expect(session.machine.apply(first, () => true)).toEqual({ ...NO_EFFECT, revision: 2, leaderEntry: false });
    const again = session.machine.apply({ ...first, index: 2, type: 1 }, () => true);
    expect([again.confChange, again.result]).toEqual([{ kind: "none" }, { kind: "none" }]);
    expect(session.machine.apply({ ...first, data: new Uint8Array() }, () => true).leaderEntry).toBe(false);
    expect(await dump(session.backend)).toEqual(before);
  });

  test("a gap in the log is a bug of this member", () => {
    const entry = session.entry(new Uint8Array());
    expect(() => session.machine.apply({ ...entry, index: 2 }, () => true)).toThrow(AssertionError);
  });

  test("a stored point that no etcd writes is an error at the start, not a guess", async () => {
    session.apply(new Uint8Array());
    session.backend.put("meta", CONSISTENT_INDEX, encodeUint64(5).subarray(1));
    await expect(session.reopen()).rejects.toThrow("7 bytes, not 8");
  });
});

describe("the formats of an entry", () => {
  const v2 = (method: string, path: string, val: string) => pb.Request.create({ ID: 55n, method, path, val });

  beforeEach(() => addMember(0xabcn));

  test.each([
    ["bare", (request: pb.Request) => encode(pb.Request, request)],
    ["wrapped", (request: pb.Request) => encoded({ v2: request })],
  ])("v2 requests, %s: attributes and version", async (_, bytes) => {
    const attributes = '{"name":"n1","clientURLs":["http://c:1"]}';
    const applied = session.apply(bytes(v2("PUT", "/0/members/abc/attributes", attributes)));
    expect([applied.requestId, applied.result.kind]).toEqual([55n, "response"]);
    expect(session.machine.cluster.member(0xabcn)).toMatchObject({ name: "n1", clientURLs: ["http://c:1"] });
    expect(session.apply(bytes(v2("PUT", "/0/version", "3.5.0"))).result.kind).toBe("response");
    expect(session.machine.cluster.version).toBe("3.5.0");
    for (const [method, path, val] of [
      ["DELETE", "/0/version", ""],
      ["PUT", "/10/key", "v"],
      ["PUT", "/0/members/abc/attributes", "{"],
      ["PUT", "/0/members/abcdef0123456789a/attributes", attributes],
    ] as const) {
      const apply = () => session.apply(bytes(v2(method, path, val)));
      expect(await unknownCommand(session, apply)).toBe(`the v2 request ${method} ${path}`);
    }
    const three = () => session.apply(bytes(v2("PUT", "/0/version", "three")));
    expect(await unknownCommand(session, three)).toBe('the cluster version "three"');
    const unknown = session.apply(bytes(v2("PUT", "/0/members/9/attributes", attributes)));
    expect(unknown.result).toEqual({ kind: "error", error: errors.memberNotFound });
  });

  test.each([
    ["QGET", "", false],
    ["QGET", "/0/version", false],
    ["SYNC", "", false],
    ["DELETE", "/1/key", false],
    ["PUT", "/1/0/version", true],
    ["POST", "/1", true],
    ["PUT", "/2/users/ann", true],
  ])("the v2 request %s %s changes only the index, whatever its fields", async (method, path, isV2Write) => {
    const content = async () => (await dump(session.backend)).filter((line) => !line.startsWith("meta"));
    const before = await content();
    const plain = v2(method, path, "3.5.0");
    const numbers = { prevIndex: 2n ** 64n - 1n, since: 2n ** 64n - 1n, expiration: -1n, time: 2n ** 62n };
    const flags = {
      dir: true,
      prevExist: true,
      wait: true,
      recursive: true,
      sorted: true,
      quorum: true,
      refresh: true,
    };
    const full = { ...plain, ...numbers, ...flags, val: "x".repeat(100_000) };
    for (const data of [plain, full].flatMap((request) => [encode(pb.Request, request), encoded({ v2: request })])) {
      const index = session.machine.appliedIndex + 1;
      expect(session.apply(data)).toEqual({ ...NO_EFFECT, index, revision: 1, leaderEntry: false, isV2Write });
      // A leader drops a forwarded write, and appends the others, for which a probe or a client waits.
      expect(isKnownCommand({ type: 0, data })).toBe(!isV2Write);
    }
    expect(await content()).toEqual(before);
  });

  test("a bare v2 request with all of its fields on the wire, as proto2 writes them", () => {
    const data = Buffer.from(
      "088182f5a7e8c1d4f40612035055541a0a2f302f76657273696f6e2205332e352e302800320038004800500058006000680070007800800100",
      "hex",
    );
    expect(session.apply(data).result.kind).toBe("response");
    expect(session.machine.cluster.version).toBe("3.5.0");
  });

  test("data that is neither stops the member", async () => {
    for (const hex of ["ff", "00", "0a", "2203", "220a0a01", "12035055", `1a${"80".repeat(12)}`]) {
      const apply = () => session.apply(Buffer.from(hex, "hex"));
      expect(await unknownCommand(session, apply)).toBe("data in an unknown format");
    }
  });

  test("unknown commands stop the member, and the error names the entry, the command and what to do", async () => {
    expect(await unknownCommand(session, () => session.command({}))).toBe("a request without a command");
    // Field 1400, which no version has, alone and behind a header.
    const later = Buffer.from([0xc2, 0x57, 0x00]);
    const header = encoded({ header: pb.RequestHeader.create({ ID: 7n }) });
    for (const data of [later, Buffer.concat([header, later])]) {
      const what = "a command of a newer version (field 1400)";
      expect(await unknownCommand(session, () => session.apply(data))).toBe(what);
      expect(isKnownCommand(session.entry(data))).toBe(false);
    }
    session.put("a");
    expect(() => session.apply(later)).toThrow(
      /^entry 3 of the log holds a command of a newer version \(field 1400\), .* Start it with a version that supports the command.* quorate adopt --back/,
    );
  });

  test("every payload is executed", () => {
    const payloads = Object.entries(everyPayload);
    for (const [name, payload] of payloads) {
      const data = encoded({ [name]: payload });
      expect([name, isKnownCommand(session.entry(data))]).toEqual([name, true]);
      session.apply(data);
    }
    expect(session.machine.appliedIndex).toBe(payloads.length + 1);
  });

  test("reads of users and roles, which etcd sends through its log, change nothing but the index", async () => {
    const content = async () => (await dump(session.backend)).filter((line) => !line.startsWith("meta"));
    const before = await content();
    for (const name of AUTH_READS) {
      const data = encoded({ [name]: everyPayload[name as keyof typeof everyPayload] });
      expect(session.apply(data)).toMatchObject({ revision: 1, events: [], auth: undefined });
    }
    expect(await content()).toEqual(before);
  });

  test("unknown fields in a known command are ignored, as in etcd: a client of an etcd member can send them", () => {
    const put = encode(pb.PutRequest, putRequest("a", "1"));
    const withMore = Buffer.concat([put, Buffer.from([0xc2, 0x57, 0x00])]);
    session.apply(Buffer.concat([Buffer.from([0x22, withMore.length]), withMore, Buffer.from([0xc2, 0x57, 0x00])]));
    expect(session.all()).toEqual(["a=1"]);
  });
});

describe("Compact", () => {
  const compact = (revision: number) => ({ compaction: pb.CompactionRequest.create({ revision }) });

  test("C-1, C-5: above the compact revision, up to the current one; the first may be 0", () => {
    expect(session.error(compact(-1))).toBe(errors.compacted);
    expect(session.error(compact(2))).toBe(errors.futureRevision);
    expect(session.answer(compact(0))).toMatchObject({ header: { revision: 1 } });
    expect(session.error(compact(0))).toBe(errors.compacted);
    for (const value of ["1", "2", "3"]) session.put("a", value);
    expect(session.answer(compact(3))).toMatchObject({ header: { revision: 4 } });
    expect(session.machine.mvcc.compactRevision).toBe(3);
    for (const revision of [3, 2, 0, -1]) expect(session.error(compact(revision))).toBe(errors.compacted);
    expect(session.error(compact(5))).toBe(errors.futureRevision);
    session.answer(compact(4));
  });

  test("C-2, C-4: it holds from the reply on, and after a restart", async () => {
    session.put("a", "1");
    session.put("a", "2");
    session.answer(compact(3));
    expect(() => session.range("a", { revision: 2 })).toThrow(errors.compacted);
    await session.reopen();
    expect(() => session.range("a", { revision: 2 })).toThrow(errors.compacted);
    expect(session.all()).toEqual(["a=2"]);
  });
});

describe("alarms", () => {
  const [GET, ACTIVATE, DEACTIVATE] = [0, 1, 2];
  const [NONE, NOSPACE, CORRUPT] = [0, 1, 2];
  const alarm = (action: number, memberID: bigint, type: number) =>
    session.answer<pb.AlarmResponse>({ alarm: pb.AlarmRequest.create({ action, memberID, alarm: type }) });
  const list = (alarms: readonly pb.AlarmMember[]) => alarms.map(({ memberID, alarm: type }) => `${memberID}:${type}`);

  test("N-10: activate, get by type or all, deactivate exactly; each survives a restart", async () => {
    expect(list(alarm(ACTIVATE, 2n ** 64n - 1n, NOSPACE).alarms)).toEqual([`${2n ** 64n - 1n}:1`]);
    expect(list(alarm(ACTIVATE, 1n, CORRUPT).alarms)).toEqual(["1:2"]);
    expect(list(alarm(ACTIVATE, 1n, NOSPACE).alarms)).toEqual(["1:1"]);
    expect(list(alarm(ACTIVATE, 1n, NOSPACE).alarms)).toEqual(["1:1"]);
    expect(list(alarm(ACTIVATE, 1n, NONE).alarms)).toEqual([]);
    await session.reopen();
    expect(list(alarm(GET, 77n, NONE).alarms)).toEqual(["1:1", `${2n ** 64n - 1n}:1`, "1:2"]);
    expect(list(alarm(GET, 77n, CORRUPT).alarms)).toEqual(["1:2"]);
    expect(list(alarm(DEACTIVATE, 0n, NOSPACE).alarms)).toEqual([]);
    expect(list(alarm(DEACTIVATE, 1n, NONE).alarms)).toEqual([]);
    expect(list(alarm(DEACTIVATE, 1n, NOSPACE).alarms)).toEqual(["1:1"]);
    await session.reopen();
    expect(list(session.machine.alarms.list(NONE))).toEqual([`${2n ** 64n - 1n}:1`, "1:2"]);
    expect(session.error({ alarm: pb.AlarmRequest.create({ action: 3 }) })).toBe(errors.unknownAlarmAction);
  });

  test("H-2: the header has the current revision", () => {
    session.put("a");
    expect(alarm(GET, 0n, NONE).header?.revision).toBe(2);
  });

  test("N-11, N-12: NOSPACE refuses what may cost space, and nothing else", () => {
    session.put("a", "1");
    alarm(ACTIVATE, 1n, NOSPACE);
    expect(session.error({ put: putRequest("a") })).toBe(errors.noSpace);
    expect(session.error({ txn: pb.TxnRequest.create({ success: [op.range("a")], failure: [op.put("a")] }) })).toBe(
      errors.noSpace,
    );
    session.txn({ success: [op.range("a")] });
    // Released versions apply this entry, so all later ones must.
    session.txn({ success: [op.txn({ success: [op.put("inner")] })] });
    session.txn({ success: [op.del("a")], compare: [compare("a", 0, 1, undefined)] });
    session.delete("inner");
    session.answer({ compaction: pb.CompactionRequest.create({ revision: 3 }) });
    alarm(DEACTIVATE, 1n, NOSPACE);
    session.put("a");
  });

  test("N-13: CORRUPT refuses whatever touches keys or leases; alarms and members go on", () => {
    alarm(ACTIVATE, 1n, NOSPACE);
    alarm(ACTIVATE, 1n, CORRUPT);
    expect(session.error({ put: putRequest("a") })).toBe(errors.corrupt);
    expect(session.error({ deleteRange: pb.DeleteRangeRequest.create({ key: "a" }) })).toBe(errors.corrupt);
    expect(session.error({ txn: pb.TxnRequest.create() })).toBe(errors.corrupt);
    expect(session.error({ range: pb.RangeRequest.create({ key: "a" }) })).toBe(errors.corrupt);
    expect(session.error({ compaction: pb.CompactionRequest.create({ revision: 1 }) })).toBe(errors.corrupt);
    session.answer({ clusterVersionSet: { ver: "3.6.0" } });
    addMember(3n);
    expect(session.machine.cluster.member(3n)).toBeDefined();
    alarm(DEACTIVATE, 1n, CORRUPT);
    expect(session.error({ put: putRequest("a") })).toBe(errors.noSpace);
  });
});
