import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { encode } from "../../../proto/codec.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import type { Message } from "../../../raft/types.ts";
import { toWire } from "../../../src/server/peer/message-codec.ts";
import { until } from "../../support/until.ts";
import type { Answer, Member } from "./harness.ts";
import { CLUSTER, call, closeMembers, deadUrl, heartbeat, openMember, senderHeaders } from "./harness.ts";
import { unknownSenderRefusals } from "./refusals.ts";
import { connect, requestHead } from "./sockets.ts";

const SELF = 0x8e9e05c52164694dn;
const PEER = 0xabn;
const REMOVED = 0xdeadn;

describe("a member's peer listener refuses, as etcd does,", () => {
  let member: Member;
  beforeAll(async () => {
    member = await openMember(SELF);
  });
  afterAll(closeMembers);

  it.each(unknownSenderRefusals(SELF, CLUSTER))("%s: %s %s", async (_, method, path, headers, status, text) => {
    const answer = await call(member.port, method, path, headers);
    expect([answer.status, answer.text]).toEqual([status, text]);
    expect(answer.headers["x-etcd-cluster-id"]).toBe(CLUSTER.toString(16));
    if (status === 405) expect(answer.headers["allow"]).toBe(method === "GET" ? "POST" : "GET");
    if (method === "GET" && path.startsWith("/raft/stream/")) {
      expect(answer.headers["x-server-version"]).toBe("3.6.14");
    }
  });
});

describe("a member's peer listener", () => {
  let member: Member;
  const good = senderHeaders(PEER, SELF);

  beforeEach(async () => {
    member = await openMember(SELF, {
      handle: async (method, path, body) => {
        if (path === "/members") return { status: 200, contentType: "application/json", body: "[]" };
        if (path === "/echo") return { status: 200, body };
        if (path === "/unsendable") return { status: 200, contentType: "a\nb", body: "x" };
        if (path === "/broken") throw new Error(`${method} went wrong`);
        return undefined;
      },
    });
    member.transport.setPeers([{ id: PEER, urls: [await deadUrl()] }]);
    member.removedIds.add(REMOVED);
  });
  afterEach(closeMembers);

  function post(message: Message | Uint8Array, headers = good): Promise<Answer> {
    const body = message instanceof Uint8Array ? message : encode(raftpb.Message, toWire(message));
    return call(member.port, "POST", "/raft", headers, body);
  }

  it("refuses a stream meant for another member", async () => {
    const headers = { ...good, "X-Raft-To": "1" };
    const answer = await call(member.port, "GET", "/raft/stream/message/ab", headers);
    expect([answer.status, answer.text]).toEqual([412, "to field mismatch\n"]);
    expect(member.logged("ignored streaming request; ID mismatch")).toBe(true);
  });

  it("refuses a removed member with 410 for streams and 403 for POSTs", async () => {
    const headers = senderHeaders(REMOVED, SELF);
    for (const type of ["message", "msgapp"]) {
      const answer = await call(member.port, "GET", `/raft/stream/${type}/dead`, headers);
      expect([answer.status, answer.text]).toEqual([410, ""]);
    }
    expect((await post(heartbeat(REMOVED, SELF, 1), headers)).status).toBe(403);
    expect((await call(member.port, "POST", "/raft/snapshot", headers)).status).toBe(403);
    expect(member.received).toEqual([]);
  });

  it("remembers a limited number of unknown senders", async () => {
    const last = await openMember(0xcn);
    const first = await openMember(0xdn);
    const meet = async (id: bigint, url: string): Promise<void> => {
      const headers = { ...senderHeaders(id, SELF), "X-PeerURLs": url };
      expect((await call(member.port, "GET", `/raft/stream/message/${id.toString(16)}`, headers)).status).toBe(404);
    };
    await meet(first.id, first.url);
    const dead = await deadUrl();
    for (let id = 0x1000n; id < 0x1020n; id++) await meet(id, dead);
    await meet(last.id, last.url);
    member.transport.send([heartbeat(SELF, first.id, 1), heartbeat(SELF, last.id, 2)]);
    await until("the last one is known", () => last.received.length === 1);
    expect(first.received).toEqual([]);
  });

  it.each<[string, number, string, () => Promise<Answer>]>([
    ["garbage", 400, "error unmarshalling raft message\n", () => post(Buffer.from("garbage"))],
    ["nothing", 400, "error unmarshalling raft message\n", () => post(Buffer.alloc(0))],
    ["a message for another", 412, "to field mismatch\n", () => post(heartbeat(PEER, 1n, 1))],
    ["a message in another's name", 400, "from field mismatch\n", () => post(heartbeat(1n, SELF, 1))],
    ["no sender", 400, "invalid from\n", () => post(heartbeat(PEER, SELF, 1), { ...good, "X-Server-From": "" })],
  ])("refuses a POST with %s", async (_, status, text, send) => {
    const answer = await send();
    expect([answer.status, answer.text]).toEqual([status, text]);
    expect(member.received).toEqual([]);
  });

  it("responds to a probe with its clock", async () => {
    const before = Date.now();
    const answer = await call(member.port, "GET", "/raft/probing");
    const { OK, Now } = JSON.parse(answer.text) as { OK: boolean; Now: string };
    expect(OK).toBe(true);
    expect(Date.parse(Now)).toBeGreaterThanOrEqual(before);
    expect(Date.parse(Now)).toBeLessThanOrEqual(Date.now());
    expect(Now).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+Z$/);
  });

  it("ends only the request if its answer cannot be sent", async () => {
    await expect(call(member.port, "GET", "/unsendable")).rejects.toThrow("socket hang up");
    expect((await call(member.port, "GET", "/members")).status).toBe(200);
  });

  it("keeps the connection of a probe, so that the next one measures only a round trip", async () => {
    const probe = requestHead("GET /raft/probing", {});
    const connection = connect(member.port, probe);
    await until("the first answer", () => connection.text.includes('"OK"'));
    connection.socket.write(probe);
    await until("the second answer", () => connection.text.split('"OK"').length === 3);
  });

  it("serves paths outside /raft, with a limit for the body", async () => {
    const members = await call(member.port, "GET", "/members?x=y");
    expect([members.status, members.text, members.headers["content-type"]]).toEqual([200, "[]", "application/json"]);
    expect(members.headers["x-etcd-cluster-id"]).toBe(CLUSTER.toString(16));
    const most = Buffer.alloc(64 * 1024, 0x61);
    expect((await call(member.port, "POST", "/echo", {}, most)).text.length).toBe(most.length);
    expect((await call(member.port, "GET", "/echo", { "Content-Length": "2" }, Buffer.from("{}"))).text).toBe("{}");
    expect((await call(member.port, "POST", "/echo", {}, Buffer.alloc(64 * 1024 + 1))).status).toBe(413);
    expect((await call(member.port, "GET", "/broken")).status).toBe(500);
    expect(member.logged("failed to serve a peer request")).toBe(true);
    expect((await call(member.port, "GET", "/missing")).text).toBe("404 page not found\n");
  });
});
