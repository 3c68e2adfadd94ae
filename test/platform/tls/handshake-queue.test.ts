import { once } from "node:events";
import { type AddressInfo, connect, createServer, Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { HandshakeQueue } from "../../../src/platform/tls/handshake-queue.ts";
import { FakeEnv } from "../../support/fake-env.ts";

test("one handshake starts per turn, source addresses take turns, and closed connections are skipped", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
  const started: string[] = [];
  const add = (name: string, source: string): Socket => {
    const socket = Object.defineProperty(new Socket(), "remoteAddress", { value: source });
    queue.add(socket, () => started.push(name));
    return socket;
  };
  const [, second] = ["a1", "a2", "a3", "a4"].map((name) => add(name, "10.0.0.1"));
  add("b1", "10.0.0.2");
  second?.destroy();
  await env.turn();
  expect(started, "a turn in which connections arrive only accepts").toEqual([]);
  for (const expected of ["a1", "b1", "a3", "a4"]) {
    await env.turn();
    expect(started.at(-1)).toBe(expected);
  }
  expect(await env.turn()).toBe(false);
});

test("handshakes get a quarter of the time of other work, up to the budget of a turn, and their own time earns them none", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
  for (let i = 0; i < 20; i++) queue.add(new Socket(), () => process.nextTick(() => env.jump(4)));
  for (const [workMs, handshakesMs] of [
    [2, 4],
    [50, 12],
    [500, 32],
    [1, 4],
  ] as const) {
    env.jump(workMs);
    const before = env.now();
    await env.turn();
    expect(env.now() - before).toBe(handshakesMs);
  }
});

test("a stream of new connections does not stop the handshakes", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
  let started = 0;
  for (let turn = 0; turn < 34; turn++) {
    queue.add(new Socket(), () => started++);
    await env.turn();
  }
  expect(started).toBe(2);
});

test("after a long wait, the newest connection goes first, and the others follow", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
  const started: string[] = [];
  for (const name of ["oldest", "old"]) queue.add(new Socket(), () => started.push(name));
  env.jump(6_000);
  queue.add(new Socket(), () => started.push("new"));
  while (await env.turn());
  expect(started).toEqual(["new", "old", "oldest"]);
});

test("connections that close behind a waiting one leave the queue at once", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
  let started = 0;
  const sockets = Array.from({ length: 100 }, () => new Socket());
  for (const socket of sockets) queue.add(socket, () => started++);
  await Promise.all(sockets.slice(1).map((socket) => once(socket.destroy(), "close")));
  await env.turn();
  await env.turn();
  expect([started, await env.turn()]).toEqual([1, false]);
});

test("a client that leaves while it waits gets no handshake, and one that stays keeps its bytes", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const started: string[] = [];
  const open = async (hello: string) => {
    const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
    onTestFinished(() => void client.destroy());
    client.write(hello);
    const [socket] = (await once(server, "connection")) as [Socket];
    const [first] = await once(socket, "data");
    socket.pause().unshift(first);
    queue.add(socket, () => started.push(String(socket.read())));
    return { client, socket };
  };
  const leaving = await open("leaves");
  await open("stays");
  leaving.client.end();
  await once(leaving.socket, "close");
  while (await env.turn());
  expect(started).toEqual(["stays"]);
});
