import { spawn } from "node:child_process";
import { promises as dns } from "node:dns";
import { once } from "node:events";
import { createSecureServer, createServer } from "node:http2";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Endpoint } from "../../src/client/endpoint.ts";
import { GrpcJsChannel } from "../../src/client/grpc-js-channel.ts";
import { TlsContext } from "../../src/platform/tls/tls-context.ts";
import { CommandChannel } from "../../src/tools/cli/connection/channel/command-channel.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { freePort } from "../support/ports.ts";
import { Certificates } from "../support/secure-cluster.ts";
import { until } from "../support/until.ts";
import { scriptedMember } from "./scripted-member.ts";

const certificates = new Certificates();
afterAll(() => certificates.files.remove());
const tls = { cert: certificates.client.cert, key: certificates.client.key, ALPNProtocols: ["h2"] };

describe.for([CommandChannel, GrpcJsChannel])("channel %#", (Channel) => {
  test.for([
    { scheme: "http", silence: "before its settings" },
    { scheme: "https", silence: "before the handshake" },
    { scheme: "https", silence: "after the handshake" },
  ])("connects again if a member with $scheme is silent $silence", async ({ scheme, silence }) => {
    const member = scheme === "http" ? createServer() : createSecureServer(tls);
    const silent = silence === "after the handshake" ? createTlsServer(tls) : createTcpServer();
    const sockets: Socket[] = [];
    const server = createTcpServer((socket) => {
      socket.on("error", () => undefined);
      (sockets.push(socket) === 1 ? silent : member).emit("connection", socket);
    });
    const port = await freePort();
    await once(server.listen(port, "127.0.0.1"), "listening");
    const url = `${scheme}://127.0.0.1:${port}`;
    const settings = { keepaliveMs: 60_000, keepaliveTimeoutMs: 60_000, reconnectMs: 50, openingMs: 300 };
    const secure = { secureContext: new TlsContext({}, Buffer.alloc(0)), verifiesServer: false };
    const endpoint = new Endpoint(url, new Channel(url, { ...settings, ...secure }));
    onTestFinished(() => {
      endpoint.close();
      server.close();
      for (const socket of sockets) socket.destroy();
    });
    await until("the channel is connected", () => endpoint.isConnected());
    expect(sockets.length).toBeGreaterThan(1);
  });
});

test("a handshake that gets no answer does not keep a program running", async () => {
  const server = createTcpServer((socket) => socket.on("error", () => undefined).resume());
  onTestFinished(() => void server.close());
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  const program = `require("quorate/client").connect("https://127.0.0.1:${port}")
    .get("k", { signal: AbortSignal.timeout(200) }).catch((error) => console.log(error.name))`;
  const result = await run(process.execPath, ["-e", program], { cwd: root, timeoutMs: 50_000 });
  expect(result).toMatchObject({ code: 0, stdout: "TimeoutError\n" });
});

/** Makes Linux drop the packets to a port of 127.0.0.2: its listener accepts nothing, and its backlog is full. */
async function dropPacketsTo(port: number): Promise<void> {
  const program = `require("net").createServer().listen({ host: "127.0.0.2", port: ${port}, backlog: 1 }, () => {
    console.log("listening");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120_000);
    process.exit();
  })`;
  const listener = spawn(process.execPath, ["-e", program]);
  onTestFinished(() => void listener.kill("SIGKILL"));
  await once(listener.stdout, "data");
  for (let queued = 0; queued < 2; queued++) {
    const socket = connect(port, "127.0.0.2");
    onTestFinished(() => void socket.destroy());
    await once(socket, "connect");
  }
}

describe.runIf(process.platform === "linux")("if packets are dropped", () => {
  test.for([CommandChannel, GrpcJsChannel])("channel %# resolves the name again", async (Channel) => {
    await using member = await scriptedMember(() => "answer");
    await dropPacketsTo(member.port);
    let address = "127.0.0.2";
    const lookup = vi.spyOn(dns, "lookup").mockImplementation((async () => [{ address, family: 4 }]) as never);
    onTestFinished(() => lookup.mockRestore());
    const url = `http://localhost:${member.port}`;
    const settings = { keepaliveMs: 60_000, keepaliveTimeoutMs: 60_000, reconnectMs: 50, openingMs: 300 };
    const endpoint = new Endpoint(url, new Channel(url, settings));
    onTestFinished(() => endpoint.close());
    await until("the attempt has failed", () => !endpoint.isConnected() && endpoint.hasFailed());
    address = "127.0.0.1";
    await until("the channel is connected", () => endpoint.isConnected());
  });

  test.for([
    { ending: "closes its client", step: "db.close()", isConnecting: false },
    { ending: "has nothing left to do", step: "", isConnecting: true },
  ])("a program exits when it $ending", async ({ step, isConnecting }) => {
    const port = await freePort();
    await dropPacketsTo(port);
    const program = `const db = require("quorate/client").connect("127.0.0.2:${port}");
      db.get("k", { timeoutMs: 200 }).catch(() => {
        ${step};
        setTimeout(() => console.log(String(process.getActiveResourcesInfo().includes("ConnectWrap"))), 50);
      })`;
    const result = await run(process.execPath, ["-e", program], { cwd: root, timeoutMs: 50_000 });
    expect(result).toMatchObject({ code: 0, stdout: `${isConnecting}\n` });
  });
});
