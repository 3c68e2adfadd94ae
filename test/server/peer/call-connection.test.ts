import { once } from "node:events";
import * as net from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { PeerDialer } from "../../../src/server/peer/dialer.ts";
import { PeerHttpClient } from "../../../src/server/peer/http-client.ts";
import type { NameLookup } from "../../../src/server/peer/name-lookup.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { freePort } from "../../support/ports.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const withLength = (text: string): string => `${OK}Content-Length: ${text.length}\r\n\r\n${text}`;
const REQUEST = { method: "POST", path: "/", timeoutMs: 1_000, isFrequent: true };

/** `ask` resolves when the server has the request. The test writes the response to its socket. */
async function setUp() {
  const env = new FakeEnv();
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const server = net.createServer((socket) => {
    socket.on("data", () => server.emit("asked", socket)).on("error", () => socket.destroy());
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  const dialer = new PeerDialer({} as NameLookup, undefined);
  const client = new PeerHttpClient(env, 100_000, dialer, { perHost: 4, total: 4, kept: true });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  const ask = async (...earlierUrls: string[]) => {
    const outcome = client.callAny([...earlierUrls, url], REQUEST).then(({ body }) => String(body), String);
    const [socket] = (await once(server, "asked")) as [net.Socket];
    return { outcome, socket };
  };
  return { env, client, ask };
}

test("frequent calls reuse one connection, and understand each way to end a body", async () => {
  const { ask } = await setUp();
  const long = Array.from({ length: 10_000 }, (_, i) => i).join();
  const first = await ask(`http://127.0.0.1:${await freePort()}`);
  first.socket.write(withLength(long));
  expect(await first.outcome).toBe(long);
  const second = await ask();
  first.socket.write(`${OK}Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n1\r\nb\r\n0\r\n\r\n`);
  expect(await second.outcome).toBe("ab");
  const third = await ask();
  first.socket.end(`${OK}\r\nlast`);
  expect(await third.outcome).toBe("last");
});

test("a call does not wait for another, and never gets its late response", async () => {
  const { env, client, ask } = await setUp();
  const [slow, quick] = [await ask(), await ask()];
  quick.socket.write(withLength("quick"));
  expect(await quick.outcome).toBe("quick");
  await env.advance(1_000);
  expect(await slow.outcome).toContain("no answer in 1000 ms");
  const next = await ask();
  expect(next.socket).not.toBe(slow.socket);
  client.close();
  expect(await next.outcome).toContain("the peer transport is closed");
});

test.each([
  ["first line", "hello\r\n\r\n"],
  ["too long", withLength("x".repeat(100_001))],
  ["has ended", withLength("whole").slice(0, -1)],
])("an invalid response fails only its own call: %s", async (reason, response) => {
  const { ask } = await setUp();
  const failing = await ask();
  failing.socket.end(response);
  expect(await failing.outcome).toContain(reason);
  const next = await ask();
  next.socket.write(withLength("next"));
  expect(await next.outcome).toBe("next");
});
