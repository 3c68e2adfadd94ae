import { createServer } from "node:http";
import { describe, expect, it } from "vitest";
import { listenClient } from "../../../src/server/client-port/client-listener.ts";
import { HELD_MS, withHeldTimers } from "../../support/held-timers.ts";
import { until } from "../../support/until.ts";
import { env, openPort, RawClient, recordingLogger, sleep, stillServes } from "./rpc/harness.ts";

const get = (path = "/"): string => `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`;

describe("detecting the protocol", () => {
  it("serves gRPC and HTTP/1 on one port", async () => {
    const port = await openPort();
    await stillServes(port);
    const response = await fetch(`http://127.0.0.1:${port.port}/`);
    expect(await response.text()).toBe("plain http\n");
  });

  it("accepts HTTP/1 that arrives one byte at a time, even if it starts like the preface", async () => {
    const port = await openPort();
    for (const method of ["PRI", "PROPFIND", "GET"]) {
      const client = new RawClient(port);
      client.socket.setNoDelay(true);
      for (const byte of `${method} / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`) {
        client.socket.write(byte);
        await new Promise((resolve) => setImmediate(resolve));
      }
      await client.until((received) => /^HTTP\/1.1 \d\d\d /.test(String(received)));
    }
  });
});

describe("requests that a connection sends before it gets responses", () => {
  const bodies = (received: Buffer): string[] =>
    [...String(received).matchAll(/\r\n\r\n<(.*?)>/g)].map(([, b]) => b ?? "");

  it("are served one at a time, in order, as are later ones", async () => {
    let underWay = 0;
    let most = 0;
    const port = await openPort([], {
      http: async ({ target }) => {
        most = Math.max(most, ++underWay);
        await new Promise((resolve) => setImmediate(resolve));
        underWay--;
        return { status: 200, headers: {}, body: `<${target}>` };
      },
    });
    const client = new RawClient(port);
    const paths = Array.from({ length: 10 }, (_, i) => `/${i}`);
    client.socket.write(paths.map(get).join(""));
    await client.until((received) => bodies(received).length === 10);
    client.socket.write(get("/last"));
    await client.until((received) => bodies(received).length === 11);
    expect(bodies(client.received)).toEqual([...paths, "/last"]);
    expect(most).toBe(1);
  });

  it("end the connection if there are too many, after at most one was started", async () => {
    let begun = 0;
    const port = await openPort([], {
      http: (_, gone) => {
        begun++;
        return new Promise((resolve) => {
          gone.addEventListener("abort", () => resolve({ status: 200, headers: {}, body: "" }));
        });
      },
    });
    const client = new RawClient(port, get("/").repeat(1_000));
    await client.closed;
    expect(begun).toBe(1);
    await until(() => port.listener.connectionCount === 0);
    await stillServes(port);
  });
});

describe("sending clients of HTTP/1 on", () => {
  it("answers the running or next request of each connection, and says that it is the last", async () => {
    let finish: (() => void) | undefined;
    const port = await openPort([], {
      http: async ({ target }) => {
        if (target === "/slow") await new Promise<void>((resolve) => (finish = resolve));
        return { status: 200, headers: {}, body: target };
      },
    });
    const [busy, kept, fresh] = [new RawClient(port, get("/slow")), new RawClient(port, get()), new RawClient(port)];
    await until(() => finish !== undefined && kept.received.length > 0 && port.listener.connectionCount === 3);
    const sentOn = port.listener.sendClientsOn(3_600_000);
    await expect(fetch(`http://127.0.0.1:${port.port}/`)).rejects.toMatchObject({ cause: { code: "ECONNREFUSED" } });
    finish?.();
    for (const { socket } of [kept, fresh]) socket.write(get("/next"));
    for (const client of [busy, kept, fresh]) {
      await client.closed;
      expect(String(client.received)).toMatch(/connection: close\r\n.*\/(slow|next)$/s);
    }
    await sentOn;
  });

  it("does not wait beyond the limit for an idle connection", async () => {
    const port = await openPort();
    await new RawClient(port, get()).until((received) => received.length > 0);
    await port.listener.sendClientsOn(20);
    expect(port.listener.connectionCount).toBe(1);
  });
});

describe("connections that never become calls", () => {
  it("answers random bytes with 400 and closes", async () => {
    const port = await openPort();
    const client = new RawClient(port, Buffer.from([0x16, 0x03, 0x01, 0x00, 0xff, 0x00, 0x80]));
    await client.closed;
    expect(String(client.received)).toMatch(/^HTTP\/1.1 400 Bad Request\r\n/);
    await stillServes(port);
  });

  it("closes a connection that sends nothing, or part of a preface, for too long", async () => {
    const { env: listenerEnv, clock } = withHeldTimers();
    const port = await openPort([], { handshakeTimeoutMs: HELD_MS, listenerEnv });
    const silent = new RawClient(port);
    const partial = new RawClient(port, "PRI * HTTP/2.0\r\n\r\nSM");
    await until(() => port.listener.connectionCount === 2);
    await clock.advance(HELD_MS - 1);
    expect(port.listener.connectionCount).toBe(2);
    await clock.advance(1);
    await Promise.all([silent.closed, partial.closed]);
    await until(() => port.listener.connectionCount === 0);
    expect(silent.received.length + partial.received.length).toBe(0);
  });

  it("closes an HTTP/1 connection whose headers do not end", async () => {
    const port = await openPort([], { headTimeoutMs: 200 });
    const client = new RawClient(port, "GET / HTTP/1.1\r\n");
    const drip = setInterval(() => client.socket.write("x-a: b\r\n"), 30);
    await client.closed;
    clearInterval(drip);
    expect(String(client.received)).toMatch(/^HTTP\/1.1 408 /);
    expect(port.logger.lines).toContainEqual(
      expect.objectContaining({
        level: "warn",
        msg: "closed a client connection that was too slow",
        fields: { "remote-addr": expect.stringMatching(/^127\.0\.0\.1:\d+$/), error: "its request did not end" },
      }),
    );
  });

  it("refuses endless headers with 431", async () => {
    const port = await openPort();
    const client = new RawClient(port, `GET / HTTP/1.1\r\nx: ${"y".repeat(20_000)}`);
    await client.closed;
    expect(String(client.received)).toMatch(/^HTTP\/1.1 431 /);
  });

  it("closes on a half-close, a reset and an end right after the preface", async () => {
    const port = await openPort();
    const reset = new RawClient(port, "PRI");
    await until(() => port.listener.connectionCount === 1 && reset.socket.writableLength === 0);
    const ended = new RawClient(port);
    ended.socket.end("PRI * HT");
    await ended.closed;
    reset.socket.resetAndDestroy();
    const preface = new RawClient(port);
    preface.socket.end("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    await Promise.all([reset.closed, preface.closed]);
    await until(() => port.listener.connectionCount === 0);
    await stillServes(port);
  });

  it("closes connections above the limit, and accepts new ones when old ones have gone", async () => {
    const port = await openPort([], { maxConnections: 2 });
    const first = new RawClient(port);
    const second = new RawClient(port);
    // Connections without a request would make room.
    for (const client of [first, second]) {
      client.socket.write(get());
      await client.until((received) => received.includes("plain http"));
    }
    await new RawClient(port).closed;
    expect(port.logger.lines.filter((line) => line.level === "warn").length).toBe(1);
    first.socket.destroy();
    second.socket.destroy();
    await until(() => port.listener.connectionCount === 0);
    await stillServes(port);
  });
});

it("a WebSocket keeps its place when too many connections are open", async () => {
  const http = createServer();
  http.on("upgrade", (_, socket) => socket.write("switched"));
  const rpc = {
    accept: () => undefined,
    sendClientsOn: () => undefined,
    renewConnections: () => undefined,
    sentOnCount: 0,
    close: async () => undefined,
  };
  const options = { maxConnections: 1, handshakeTimeoutMs: 10_000, env, logger: recordingLogger() };
  const listener = await listenClient([{ urls: ["http://127.0.0.1:0"], rpc, http }], options);
  const [address] = listener.addresses[0] ?? [];
  if (address?.kind !== "tcp") throw new Error("no TCP address");
  const webSocket = new RawClient(address);
  webSocket.socket.write("GET /v3/watch HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n");
  await webSocket.until((received) => received.includes("switched"));
  await new RawClient(address).closed;
  expect(listener.connectionCount).toBe(1);
  await listener.close(0);
  await webSocket.closed;
});

it("addresses without HTTP/1 close its connections, and serve gRPC", async () => {
  const port = await openPort([], { isGrpcOnly: true });
  const client = new RawClient(port, get("/health"));
  await client.closed;
  expect(client.received.length).toBe(0);
  await stillServes(port);
});

describe("listening", () => {
  it("fails with the error of the system if a URL is in use", async () => {
    const port = await openPort();
    const unused = {
      accept: () => undefined,
      sendClientsOn: () => undefined,
      renewConnections: () => undefined,
      sentOnCount: 0,
      close: async () => undefined,
    };
    const options = { maxConnections: 1, handshakeTimeoutMs: 1, env, logger: port.logger };
    const urls = ["http://127.0.0.1:0", `http://127.0.0.1:${port.port}`];
    await expect(listenClient([{ urls, rpc: unused, http: createServer() }], options)).rejects.toMatchObject({
      code: "EADDRINUSE",
    });
  });

  it("close lets a running HTTP request finish and closes idle connections at once", async () => {
    let finish: (() => void) | undefined;
    const port = await openPort([], {
      http: async (request) => {
        if (request.target === "/slow") await new Promise<void>((resolve) => (finish = resolve));
        return { status: 200, headers: {}, body: "done" };
      },
    });
    const idle = new RawClient(port, get());
    await idle.until((received) => String(received).endsWith("done"));
    const slow = new RawClient(port, get("/slow"));
    await until(() => finish !== undefined);
    const closing = port.listener.close(60_000);
    await idle.closed;
    finish?.();
    await closing;
    await slow.closed;
    expect(String(slow.received)).toContain("done");
  });

  it("close does not cut off a response that a slow client is still reading", async () => {
    const body = "x".repeat(32 << 20);
    const port = await openPort([], { http: async () => ({ status: 200, headers: {}, body }) });
    const client = new RawClient(port, get());
    await client.until((received) => received.length > 0);
    client.socket.pause();
    const closing = port.listener.close(60_000);
    await sleep(200);
    client.socket.resume();
    await client.closed;
    expect(client.received.length).toBeGreaterThan(body.length);
    await closing;
  });

  it("keeps an idle HTTP connection longer than clients do, which would otherwise send requests into its end", async () => {
    const port = await openPort();
    const { headers } = await fetch(`http://127.0.0.1:${port.port}/`);
    const [, seconds] = /^timeout=(\d+)$/.exec(headers.get("keep-alive") ?? "") ?? [];
    expect(Number(seconds)).toBeGreaterThanOrEqual(600);
  });

  it("close does not wait for connections with incomplete requests", async () => {
    const port = await openPort();
    const parts = ["", "PRI * HT", "GET / HT", "GET / HTTP/1.1\r\nHost: x\r\n"];
    const clients = parts.map((part) => new RawClient(port, part));
    await expect.poll(() => port.listener.connectionCount).toBe(parts.length);
    // The grace period is longer than vitest's timeout for this test.
    await port.listener.close(3_600_000);
    for (const client of clients) await client.closed;
  });
});
