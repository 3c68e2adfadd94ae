import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { connect, type ListenOptions, Server, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { remoteOf } from "../../../src/platform/network/address.ts";
import { Listener, type ListenerOptions } from "../../../src/platform/network/listener.ts";
import { peek } from "../../../src/platform/network/peek.ts";
import { canSharePorts } from "../../../src/platform/network/shared-ports.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { freePort } from "../../support/ports.ts";
import { createSecured } from "../../support/secured.ts";
import { silent as logger } from "../../support/silent-logger.ts";
import { until } from "../../support/until.ts";

const secured = createSecured();
const listeners: Listener[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const listener of listeners.splice(0)) await listener.close();
});
afterAll(() => secured.files.remove());

const plainOptions: ListenerOptions = {
  endpoint: "client",
  maxConnections: 100,
  handshakeTimeoutMs: 1_000,
  env: createNodeEnv(),
  logger,
};

function create(options: ListenerOptions = { ...plainOptions, tls: { files: secured.open(logger) } }): Listener {
  const listener = new Listener(options);
  listeners.push(listener);
  return listener;
}

const greet = (socket: Socket): void => void socket.end("encrypted" in socket ? "over TLS" : "in plain text");

/** Sends some bytes, and resolves with the answer. */
function ask(socket: Socket): Promise<string> {
  return new Promise((resolve, reject) => {
    let answer = "";
    socket.write("hello");
    socket.on("data", (data) => {
      answer += data;
    });
    socket.on("error", reject);
    socket.on("close", () => resolve(answer));
  });
}

const shown = { ca: secured.authority.cert, cert: secured.client.cert, key: secured.client.key };
const plainly = (port: number): Promise<string> => ask(connect({ host: "127.0.0.1", port }));
const securely = (port: number): Promise<string> => ask(connectTls({ host: "127.0.0.1", port, ...shown }));

describe("a listener", () => {
  test("at 0.0.0.0 reports a client of IPv4 with its usual address", async () => {
    const port = await freePort();
    await create().listen([`http://0.0.0.0:${port}`], (socket) => void socket.end(remoteOf(socket)));
    expect(await plainly(port)).toMatch(/^127\.0\.0\.1:\d+$/);
  });

  test("at 0.0.0.0 uses only IPv4 if the kernel has no IPv6", async () => {
    const port = await freePort();
    const { listen } = Server.prototype;
    const spy = vi.spyOn(Server.prototype, "listen").mockImplementation(function (this: Server, where: unknown) {
      if ((where as ListenOptions).host !== "::") return listen.call(this, where);
      process.nextTick(() => this.emit("error", Object.assign(new Error("no IPv6"), { code: "EAFNOSUPPORT" })));
      return this;
    });
    onTestFinished(() => spy.mockRestore());
    expect(await create().listen([`http://0.0.0.0:${port}`], greet)).toMatchObject([{ host: "0.0.0.0", port }]);
    expect(await plainly(port)).toBe("in plain text");
  });

  test("serves http:// and https:// on one port", async () => {
    const port = await freePort();
    const urls = [`http://127.0.0.1:${port}`, `https://127.0.0.1:${port}`];
    const addresses = await create().listen(urls, greet);
    expect(addresses).toEqual([false, true].map((isSecure) => ({ kind: "tcp", isSecure, host: "127.0.0.1", port })));
    expect([await plainly(port), await securely(port)]).toEqual(["in plain text", "over TLS"]);
  });

  test("on such a port, the first bytes can be looked at again, as the client port does", async () => {
    const port = await freePort();
    await create().listen([`http://127.0.0.1:${port}`, `https://127.0.0.1:${port}`], (socket) => {
      const look = { env: plainOptions.env, timeoutMs: 5_000, late: () => undefined };
      peek(socket, { ...look, decide: (seen) => (seen.length < 5 ? undefined : String(seen)) }, (text) => {
        socket.end(`seen: ${text}`);
        socket.resume();
      });
    });
    expect([await plainly(port), await securely(port)]).toEqual(["seen: hello", "seen: hello"]);
  });

  test("reports the ports that the system has chosen, which differ", async () => {
    const urls = ["http://127.0.0.1:0", "https://localhost:0"];
    const [plain, secure] = await create().listen(urls, greet);
    if (plain?.kind !== "tcp" || secure?.kind !== "tcp") throw new Error("no TCP addresses");
    expect(plain.port).not.toBe(secure.port);
    expect([await plainly(plain.port), await securely(secure.port)]).toEqual(["in plain text", "over TLS"]);
  });

  // Other systems do not have the address 127.0.0.2.
  test.runIf(process.platform === "linux")(
    "closes the oldest connection without a request if too many have the same address, and no other",
    async () => {
      const listener = create({ ...plainOptions, maxIdlePerSource: 3 });
      const [address] = await listener.listen(["http://127.0.0.1:0"], (socket) => {
        socket.on("data", () => listener.used(socket));
      });
      if (address?.kind !== "tcp") throw new Error("no TCP address");
      const closed: string[] = [];
      const open = async (name: string, localAddress = "127.0.0.1"): Promise<Socket> => {
        const before = listener.connectionCount;
        const socket = connect({ host: "127.0.0.1", port: address.port, localAddress });
        sockets.push(socket);
        socket.on("close", () => closed.push(name));
        await until(() => listener.connectionCount > before || closed.length > 0);
        return socket;
      };
      const used = await open("used");
      used.write("a request");
      await open("other address", "127.0.0.2");
      for (const name of ["1", "2", "3"]) await open(name);
      expect(listener.connectionCount).toBe(5);
      await open("4");
      await until(() => closed.length > 0);
      expect(closed).toEqual(["1"]);
      expect(listener.connectionCount).toBe(5);
    },
  );

  test("replaces the Unix socket of a process that was killed, but no other file and no socket in use", async () => {
    const path = `${secured.files.directory}/a.sock`;
    const url = `unix://${path}`;
    const code = `require("node:net").createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, "SIGKILL"))`;
    expect(spawnSync(process.execPath, ["-e", code]).signal).toBe("SIGKILL");
    expect(existsSync(path)).toBe(true);
    const first = create();
    expect(await first.listen([url], greet)).toEqual([{ kind: "unix", isSecure: false, path }]);
    expect(await ask(connect({ path }))).toBe("in plain text");
    await expect(create().listen([url], greet)).rejects.toThrow("EADDRINUSE");
    expect(await ask(connect({ path }))).toBe("in plain text");
    await first.close();
    expect(existsSync(path)).toBe(false);
    const file = secured.files.text("precious", "data");
    await expect(create().listen([`unix://${file}`], greet)).rejects.toThrow("EADDRINUSE");
    expect(readFileSync(file, "utf8")).toBe("data");
  });

  test("listens nowhere if one of its URLs is in use, is no URL, or needs a certificate that is missing", async () => {
    const [taken, free] = [await freePort(), await freePort()];
    await create().listen([`http://127.0.0.1:${taken}`], greet);
    for (const [bad, error] of [
      [`http://127.0.0.1:${taken}`, "EADDRINUSE"],
      ["ftp://127.0.0.1:1", "it is no URL with an address"],
      ["https://127.0.0.1:0", "without a certificate"],
    ] as const) {
      await expect(create(plainOptions).listen([`http://127.0.0.1:${free}`, bad], greet)).rejects.toThrow(error);
      await expect(plainly(free)).rejects.toThrow("ECONNREFUSED");
    }
  });
});

test("Node can share ports since 22.12 and 23.1", () => {
  expect(["20.20.2", "22.11.0", "23.0.1"].filter((version) => canSharePorts(version))).toEqual([]);
  expect(["22.12.0", "23.1.0", "24.0.0"].every((version) => canSharePorts(version))).toBe(true);
});

// On macOS, Node refuses the option with ENOTSUP.
test.runIf(process.platform === "linux" && canSharePorts())(
  "two listeners can share a port if both allow it",
  async () => {
    const url = `http://127.0.0.1:${await freePort()}`;
    const sharing = { ...plainOptions, sharesPorts: true };
    await create(sharing).listen([url], greet);
    await create(sharing).listen([url], greet);
    await expect(create(plainOptions).listen([url], greet)).rejects.toThrow("EADDRINUSE");
  },
);
