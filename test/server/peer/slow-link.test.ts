import { once } from "node:events";
import * as http from "node:http";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import { toWire } from "../../../src/server/peer/message-codec.ts";
import { freePort } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import {
  append,
  call,
  closeMembers,
  dialling,
  heartbeat,
  introduce,
  openMember,
  senderHeaders,
  sleep,
} from "./harness.ts";
import { connect, requestHead } from "./sockets.ts";

afterEach(closeMembers);

test("a write outlasts its timeout while the peer is heard, and fails when the peer falls silent", async () => {
  const writeTimeoutMs = 1_500;
  const member = await dialling(undefined, { limits: { writeTimeoutMs } });
  const reader = connect(member.port, requestHead("GET /raft/stream/msgapp/2", senderHeaders(2n, 1n)));
  await until("the stream", () => reader.text.endsWith("\r\n\r\n"));
  reader.socket.pause();
  member.transport.send(Array.from({ length: 30 }, (_, i) => append(1n, 2n, i, 1, 1_000_000)));
  const body = encode(raftpb.Message, toWire(heartbeat(2n, 1n, 1)));
  for (const end = performance.now() + 1.5 * writeTimeoutMs; performance.now() < end; await sleep(50)) {
    await call(member.port, "POST", "/raft", senderHeaders(2n, 1n), body);
  }
  expect(member.unreachable).toEqual([]);
  await until("the write fails", () => member.unreachable.length > 0);
});

test("without a stream, entries are posted one at a time, heartbeats pass them, and a new stream takes them over", async () => {
  const sizes: number[] = [];
  const port = await freePort();
  const neverAnswers = http.createServer(({ method, headers }) => {
    if (method === "POST") sizes.push(Number(headers["content-length"]));
  });
  onTestFinished(() => neverAnswers.close().closeAllConnections());
  await once(neverAnswers.listen(port, "127.0.0.1"), "listening");
  const leader = await dialling(`http://127.0.0.1:${port}`);
  const appends = Array.from({ length: 8 }, (_, i) => append(1n, 2n, i, 1, 1_000_000));
  leader.transport.send([...appends, heartbeat(1n, 2n, 0)]);
  await until("two requests", () => sizes.length >= 2);
  expect(sizes.map((size) => size > 1_000).sort()).toEqual([false, true]);

  const follower = await openMember(2n);
  introduce(leader, follower);
  await until("all entries", () => follower.received.length >= appends.length);
  expect(follower.received.map((message) => "index" in message && message.index)).toEqual([...appends.keys()]);
});

test("small appends that wait for a POST share it, unless there is a gap between them", async () => {
  const follower = await openMember(2n);
  const leader = await dialling(follower.url);
  leader.transport.send([0, 1, 2, 3, 5].map((index) => append(1n, 2n, index, 1)));
  await until("three requests", () => follower.received.length >= 3);
  expect(follower.received).toEqual([
    append(1n, 2n, 0, 1),
    { ...append(1n, 2n, 1, 3), commit: 3 },
    append(1n, 2n, 5, 1),
  ]);
});
