import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { RpcServer } from "../../src/api/rpc.ts";
import { listenClient } from "../../src/clients/client-listener.ts";
import { KeptPorts } from "../../src/platform/kept-ports.ts";
import { Listener } from "../../src/platform/listener.ts";
import { createNodeEnv } from "../../src/platform/node-env.ts";
import { until } from "../clients/rpc/harness.ts";
import { collectGarbage } from "../garbage.ts";
import { freePort, freePorts } from "../ports.ts";
import { silent as logger } from "../silent-logger.ts";
import { FakeEnv } from "./fake-env.ts";

const nothing = (): void => undefined;
const options = { maxConnections: 3, handshakeTimeoutMs: 1_000, env: createNodeEnv(), logger };

let clock: FakeEnv;
let keptPorts: KeptPorts;
const clients: Socket[] = [];
beforeEach(() => {
  clock = new FakeEnv();
  keptPorts = new KeptPorts(clock, 3);
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await keptPorts.close();
});

async function connected(port: number): Promise<Socket> {
  const client = connect({ host: "127.0.0.1", port });
  clients.push(client);
  await once(client, "connect");
  return client;
}

/** Leaves these ports to the next listener. */
async function leave(ports: readonly number[]): Promise<void> {
  const listener = new Listener({ endpoint: "client", ...options, keptPorts });
  for (const port of ports) await listener.listen([`http://127.0.0.1:${port}`], nothing);
  listener.stopAccepting(true);
  await listener.close();
}

test("if too many connections wait, the oldest one is closed", async () => {
  const port = await freePort();
  await leave([port]);
  const oldest = await connected(port);
  const closed = once(oldest, "close");
  await until(() => keptPorts.waitingCount === 1);
  for (let i = 0; i < 3; i++) await connected(port);
  await closed;
  await until(() => keptPorts.waitingCount === 3);
});

test("clients are refused if there is no next listener for a long time", async () => {
  const ports = await freePorts(2);
  await leave(ports);
  const waiting = await Promise.all(ports.map(connected));
  await until(() => keptPorts.waitingCount === 2);
  const closed = waiting.map((client) => once(client, "close"));
  await clock.advance(60_000);
  await Promise.all(closed);
  for (const port of ports) await expect(connected(port)).rejects.toThrow("ECONNREFUSED");
  await leave(ports);
  expect((await connected(ports[0] as number)).destroyed).toBe(false);
});

test("a kept port does not hold the member that opened it in memory", async () => {
  const url = `http://127.0.0.1:${await freePort()}`;
  const live = async (): Promise<WeakRef<object>> => {
    const state = { keys: new Array(1_000_000).fill(0) };
    const rpc = { accept: () => void state.keys.push(1), close: async () => undefined } as unknown as RpcServer;
    const port = await listenClient([{ urls: [url], rpc }], { ...options, keptPorts });
    await port.close(0, true);
    return new WeakRef(state);
  };
  const first = await live();
  await live();
  await collectGarbage();
  expect(first.deref()).toBeUndefined();
});
