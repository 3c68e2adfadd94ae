import { once } from "node:events";
import { createServer as createPlainServer } from "node:http";
import { createServer } from "node:https";
import { expect, onTestFinished, test } from "vitest";
import { TlsContext } from "../../src/platform/tls/tls-context.ts";
import { metricsOf } from "../../src/tools/cli/connection/metrics.ts";
import type { Session } from "../../src/tools/cli/connection/session.ts";
import { authority, craft, places, uses } from "../support/crafted.ts";
import { serveEarlyHandshake } from "../support/early-handshake.ts";
import { freePort } from "../support/ports.ts";
import { shown } from "./kinds.ts";

const root = craft({ extensions: [authority()] });
const { cert, key } = shown("member", [craft({ extensions: [places("127.0.0.1"), uses("any")] }, root)]);

const read = (port: number, ca: string, verifiesServer: boolean) => {
  const access = { secureContext: async () => new TlsContext({}, Buffer.from(ca)), verifiesServer };
  const session = { reach: async (url: string) => ({ url, access }) } as unknown as Session;
  return metricsOf(session, `https://127.0.0.1:${port}`, 60_000);
};

test("the command line checks a member in the same way when it reads metrics", async () => {
  const server = createServer({ cert, key }, (_, response) => response.end("up 1\n"));
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  try {
    const other = craft({ extensions: [authority()] }).cert;
    expect((await read(port, root.cert, true)).get("up")).toBe(1);
    expect((await read(port, other, false)).get("up")).toBe(1);
    await expect(read(port, other, true)).rejects.toThrow("unable to get local issuer certificate");
  } finally {
    server.close();
  }
});

test("metrics are read from a member that answers the handshake before the request has its socket", async () => {
  const server = createPlainServer((_, response) => response.end("up 1\n"));
  const plainPort = await freePort();
  await once(server.listen(plainPort, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const port = await serveEarlyHandshake({ plainPort, cert, key });
  expect((await read(port, root.cert, true)).get("up")).toBe(1);
});
