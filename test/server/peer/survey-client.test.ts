import { once } from "node:events";
import { createServer, type RequestListener, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { PeerDialer } from "../../../src/server/peer/dialer.ts";
import { NameLookup } from "../../../src/server/peer/name-lookup.ts";
import { SurveyClient } from "../../../src/server/peer/survey-client.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { freePort } from "../../support/ports.ts";
import { until } from "../../support/until.ts";

async function peerWith(handle: RequestListener) {
  const [env, port] = [new FakeEnv(), await freePort()];
  const sockets: Socket[] = [];
  const server = createServer({ keepAliveTimeout: 0 }, handle).on("connection", (socket) => sockets.push(socket));
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const client = new SurveyClient(env, new PeerDialer(new NameLookup(env), undefined));
  const call = (path = "/") => client.call(`http://127.0.0.1:${port}`, { method: "POST", path, timeoutMs: 60_000 });
  return { env, sockets, call };
}

test("calls share a connection for 30 s, which is closed after its last call", async () => {
  const held: ServerResponse[] = [];
  const { env, sockets, call } = await peerWith(({ url }, response) =>
    url === "/slow" ? held.push(response) : response.end(),
  );
  for (let count = 0; count < 10; count++) await call();
  const slow = call("/slow");
  await until("the slow call has arrived", () => held.length > 0);
  expect(sockets).toHaveLength(1);
  await env.advance(30_000);
  await call();
  held[0]?.end();
  expect((await slow).status).toBe(200);
  await until("the first connection is closed", () => sockets[0]?.destroyed === true);
});

test("a peer that has closed the reused connection does not count as silent", async () => {
  let requests = 0;
  const { call } = await peerWith(({ socket }, response) => (++requests === 2 ? socket.destroy() : response.end()));
  await call();
  expect((await call()).status).toBe(200);
});
