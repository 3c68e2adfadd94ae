import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { KeptPorts } from "../../../src/platform/network/kept-ports.ts";
import { Listener, openAhead } from "../../../src/platform/network/listener.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { collectGarbage } from "../../support/garbage.ts";
import { freePort } from "../../support/ports.ts";
import { silent as logger } from "../../support/silent-logger.ts";

const options = {
  endpoint: "peer",
  maxConnections: 3,
  handshakeTimeoutMs: 1_000,
  env: createNodeEnv(),
  logger,
} as const;

test("a port is open before and between its listeners, and holds none of them in memory", async () => {
  const keptPorts = new KeptPorts();
  const port = await freePort();
  const urls = [`http://127.0.0.1:${port}`];
  const answer = (): Promise<string> => text(connect(port, "127.0.0.1"));
  const live = async (name: string): Promise<WeakRef<object>> => {
    expect(await answer()).toBe("");
    const listener = new Listener({ ...options, keptPorts });
    await listener.listen(urls, (socket) => socket.end(name));
    expect(await answer()).toBe(name);
    await listener.close();
    return new WeakRef(listener);
  };
  await openAhead(urls, keptPorts, options);
  const first = await live("first");
  await live("second");
  await collectGarbage();
  expect(first.deref()).toBeUndefined();
  await keptPorts.close();
  await expect(answer()).rejects.toThrow("ECONNREFUSED");
});
