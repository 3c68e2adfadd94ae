import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { describe, expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { RangeRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { firstRequestOf } from "../../../src/server/client-port/first-request.ts";
import { Flag, PREFACE } from "../../../src/server/client-port/rpc/http2/protocol.ts";
import { MAX_WAITING, type Offer, PAUSED_BYTES, WaitingRoom } from "../../../src/server/client-port/waiting-room.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { headers, message, request, requestBlock, settings } from "./rpc/http2/frame-client.ts";

const GREETING = Buffer.concat([PREFACE, settings()]);
const http1 = (path: string) => Buffer.from(`POST ${path} HTTP/1.1\r\nhost: here\r\n\r\n`);
const http2 = (path: string) => Buffer.concat([GREETING, request(1, path)]);

function openRoom(offer: Offer) {
  const env = new FakeEnv();
  const member = { offer };
  const room = new WaitingRoom(env, () => member.offer, 2 * PAUSED_BYTES);
  const served: string[] = [];
  const connect = (name: string, bytes: Buffer, remoteAddress = "127.0.0.1") => {
    const socket = Object.assign(new PassThrough(), { remoteAddress, remotePort: 1 });
    socket.write(bytes);
    room.admit(socket as unknown as Socket, bytes.includes(PREFACE), (isLast) =>
      served.push(isLast ? `last ${name}` : name),
    );
    return socket;
  };
  const becomeReady = (): void => {
    member.offer = "everything";
    room.release();
  };
  return { env, member, room, served, connect, becomeReady };
}

describe.each([
  ["gRPC", http2(rpcs.HealthCheck.path), http2(rpcs.MaintenanceStatus.path), http2(rpcs.KVPut.path)],
  ["JSON over HTTP/1", http1("/livez"), http1("/v3/maintenance/status"), http1("http://here//v3beta/kv/put?a")],
  ["JSON over HTTP/2", http2("/health?serializable=true"), http2("/v3/cluster/member/list"), http2("/version")],
])("%s", (_, probe, status, call) => {
  test("each request gets in when the member can serve it, with all its bytes", async () => {
    const { env, member, served, connect, becomeReady } = openRoom("soon");
    const socket = connect("call", call);
    connect("status", status);
    connect("probe", probe);
    await env.settle();
    expect(served.splice(0)).toEqual(["last probe"]);
    await env.advance(9_000);
    expect(served).toEqual([]);
    member.offer = "status";
    await env.advance(9_000);
    expect(served.splice(0)).toEqual(["last status"]);
    becomeReady();
    expect(served).toEqual(["call"]);
    expect(socket.read()).toEqual(call);
  });

  test.each(["nothing", "soon", "status", "local reads"] as const)(
    "with the offer %s, a call waits for 20 s",
    async (offer) => {
      const { env, served, connect } = openRoom(offer);
      connect("call", call);
      connect("abandoned", call).end();
      await env.advance(19_999);
      expect(served).toEqual([]);
      await env.advance(1);
      expect(served).toEqual(["last call"]);
    },
  );

  test("a call does not wait for a member that has withdrawn", async () => {
    const { env, served, connect } = openRoom("rescue");
    connect("call", call);
    await env.advance(750);
    expect(served).toEqual(["last call"]);
  });

  test("large calls are not read, and wait only within their share of the memory", async () => {
    const { env, served, connect } = openRoom("soon");
    const large = Buffer.concat([call, Buffer.alloc(10_000)]);
    const first = connect("a", large);
    for (const name of ["b", "c"]) connect(name, large);
    connect("small", call);
    await env.settle();
    expect(first.isPaused()).toBe(true);
    first.destroy();
    await env.settle();
    connect("d", large);
    await env.settle();
    expect(served).toEqual(["last c"]);
  });
});

test.each([
  [
    "gRPC",
    (serializable: boolean) => {
      const body = message(encode(RangeRequest, RangeRequest.create({ key: "k", serializable })));
      return Buffer.concat([GREETING, request(1, rpcs.KVRange.path, body)]);
    },
  ],
  ["JSON", (serializable: boolean) => Buffer.from(`${http1("/v3/kv/range")}${JSON.stringify({ serializable })}`)],
])("a range in %s gets to a voter without a quorum only if it is serializable", async (_, range) => {
  const { env, member, served, connect } = openRoom("status");
  connect("serializable", range(true));
  connect("linearizable", range(false));
  connect("incomplete", range(true).subarray(0, -3));
  await env.advance(5_000);
  expect(served).toEqual([]);
  member.offer = "local reads";
  await env.advance(5_000);
  expect(served).toEqual(["last serializable"]);
});

test("the oldest connections leave a full room, but not for a probe", async () => {
  const { env, served, connect } = openRoom("soon");
  const silent = connect("silent", GREETING);
  for (let i = 0; i <= MAX_WAITING; i++) connect(`call ${i}`, http1("/v3/kv/put"));
  await env.settle();
  connect("probe", http1("/livez"));
  await env.settle();
  expect(silent.destroyed).toBe(true);
  expect(served).toEqual(["last call 0", "last probe"]);
});

test("a connection without a request waits for a start, but not for a member that cannot start", async () => {
  const { env, member, connect } = openRoom("soon");
  const socket = connect("silent", GREETING);
  await env.advance(10_000);
  expect(socket.destroyed).toBe(false);
  member.offer = "nothing";
  await env.advance(250);
  expect(socket.destroyed).toBe(true);
});

test("the connections of a host right after a refusal wait for the member, and others get the status", async () => {
  const { env, room, served, connect, becomeReady } = openRoom("status");
  room.holdNext("127.0.0.1");
  connect("another client", GREETING);
  connect("the refused client", GREETING);
  connect("another host", GREETING, "127.0.0.2");
  await env.advance(1_000);
  connect("later", GREETING);
  await env.advance(10_000);
  expect(served.splice(0)).toEqual(["another host", "later"]);
  becomeReady();
  expect(served).toEqual(["another client", "the refused client"]);
});

test("padded headers are understood, no part of a call passes for a probe, and damage throws nothing", () => {
  const payload = Buffer.concat([Buffer.from([2, 0, 0, 0, 0, 9]), requestBlock(rpcs.KVPut.path), Buffer.alloc(2)]);
  const padded = Buffer.concat([GREETING, headers(1, payload, Flag.endHeaders | Flag.padded | Flag.priority)]);
  for (const bytes of [padded, http1("/v3/kv/put")]) {
    const isHttp2 = bytes === padded;
    expect(firstRequestOf(bytes, isHttp2)).toBe("call");
    for (let at = 0; at < bytes.length; at++) {
      expect(firstRequestOf(bytes.subarray(0, at), isHttp2)).toMatch(/none|call/);
      for (const byte of [0, 0x25, 0xff])
        expect(() => firstRequestOf(Buffer.from(bytes).fill(byte, at, at + 1), isHttp2)).not.toThrow();
    }
  }
});
