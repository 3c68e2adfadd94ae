import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { WebSocketExchange } from "../../../../src/server/client-port/json/websocket-exchange.ts";

let http: Server;
let client: WebSocket;
let accepted: WebSocket;
let exchange: WebSocketExchange;

beforeEach(async () => {
  http = createServer();
  const sockets = new WebSocketServer({ server: http });
  http.listen(0, "127.0.0.1");
  await once(http, "listening");
  const connected = once(sockets, "connection");
  client = new WebSocket(`ws://127.0.0.1:${(http.address() as AddressInfo).port}/v3/watch`);
  const [socket, request] = await connected;
  accepted = socket;
  exchange = new WebSocketExchange(request, socket);
  await once(client, "open");
});

afterEach(() => {
  client.terminate();
  http.close();
});

test("a line is a message, also if it is sent in parts, and the end closes the connection", async () => {
  const received: string[] = [];
  client.on("message", (data) => received.push(String(data)));
  await exchange.write("one\ntw");
  await exchange.write("o\n\nthree");
  exchange.end();
  const [code] = await once(client, "close");
  expect(received).toEqual(["one", "two", "three"]);
  expect(code).toBe(1000);
});

test("responses wait for a client that does not read, and all arrive when it reads again", async () => {
  const line = `${"x".repeat(300_000)}\n`;
  let mostBytes = 0;
  client.pause();
  const writing = (async () => {
    for (let n = 0; n < 100; n++) {
      await exchange.write(line);
      mostBytes = Math.max(mostBytes, accepted.bufferedAmount);
    }
    exchange.end();
  })();
  let received = 0;
  client.on("message", () => received++);
  client.resume();
  await Promise.all([writing, once(client, "close")]);
  expect(received).toBe(100);
  expect(mostBytes).toBeLessThan(2 * line.length);
});

test("the server stops reading while the gateway does not", async () => {
  const message = "x".repeat(100_000);
  for (let n = 0; n < 100; n++) client.send(message);
  while (!accepted.isPaused) await once(accepted, "message");
  let bytes = 0;
  for await (const chunk of exchange.body()) {
    bytes += chunk.length;
    if (bytes === 100 * (message.length + 1)) break;
  }
  expect(accepted.isPaused).toBe(false);
});

test("empty messages count with their memory", async () => {
  for (let n = 0; n < 5_000; n++) client.send("");
  while (!accepted.isPaused) await once(accepted, "message");
  let messages = 0;
  for await (const _ of exchange.body()) if (++messages === 5_000) break;
  expect(accepted.isPaused).toBe(false);
});
