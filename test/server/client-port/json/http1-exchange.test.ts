import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { Http1Exchange } from "../../../../src/server/client-port/json/http1-exchange.ts";

test("each write is a chunk of its own, also within one turn and for a pipelined request", async () => {
  const lines = ["a\n", "bb\n", `${"c".repeat(100_000)}\n`, "d\n", "e\n"];
  const server = createServer(async (request, response) => {
    const exchange = new Http1Exchange(request, response);
    exchange.begin(200, {});
    for (const line of lines) await exchange.write(line);
    exchange.end();
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");

  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\nGET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  const chunks = [...(await text(socket)).matchAll(/\r\n[0-9a-f]+\r\n([a-e\n]+)(?=\r\n)/g)].map(([, data]) => data);
  expect(chunks.map((data) => data?.length)).toEqual([...lines, ...lines].map(({ length }) => length));
});
