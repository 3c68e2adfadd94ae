/** The command and its server, without a browser and without a cluster. */
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { get, type IncomingMessage, type OutgoingHttpHeaders } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { quorate, root } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { freePort } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { type RunningConsole, startConsole } from "./running-console.ts";

let nowhere: string;
let running: RunningConsole;
let url: URL;

beforeAll(async () => {
  nowhere = `--endpoints=127.0.0.1:${await freePort()}`;
  running = await startConsole(["demo", nowhere]);
  url = new URL(running.url);
});
afterAll(() => running.stop());

async function fetched(path: string, headers: OutgoingHttpHeaders = {}) {
  const [response] = (await once(get(`${url.origin}${path}`, { headers }), "response")) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await buffer(response) };
}

async function socketWith(query: string, headers: Record<string, string> = {}): Promise<WebSocket> {
  const socket = new WebSocket(`ws://${url.host}/${query}`, { headers });
  await once(socket, "open");
  onTestFinished(() => socket.terminate());
  return socket;
}

test("nothing is served without the token", async () => {
  for (const query of ["", "?token=", `?token=${"0".repeat(48)}`, `${url.search}0`, "?token=%ff"]) {
    for (const path of ["/", "/page.js", "/download/0"]) expect((await fetched(path + query)).status).toBe(403);
    await expect(socketWith(query)).rejects.toThrow("403");
  }
});

test.each([
  { host: "example.test" },
  { host: "127.0.0.1.example.test" },
  { origin: "http://example.test" },
  { origin: "http://127.0.0.1:1" },
  { origin: "null" },
  { "sec-fetch-site": "same-site", "sec-fetch-dest": "script" },
  { "sec-fetch-site": "cross-site", "sec-fetch-dest": "iframe" },
] as Record<string, string>[])("the token does not admit a request with %j", async (headers) => {
  expect((await fetched(`/${url.search}`, headers)).status).toBe(403);
  await expect(socketWith(url.search, headers)).rejects.toThrow("403");
});

test("the page has a strict policy, sends no referrer, sets no cookie, and is below 300 KB", async () => {
  const [page, ...files] = await Promise.all(["/", "/page.js", "/page.css"].map((path) => fetched(path + url.search)));
  expect(page?.headers["content-security-policy"]).toMatch(
    /^default-src 'none'; script-src 'nonce-\w+';.*trusted-types 'none'$/,
  );
  expect(page?.headers).toMatchObject({ "referrer-policy": "no-referrer", "cache-control": "no-store" });
  expect(page?.headers["set-cookie"]).toBeUndefined();
  expect(files.map(({ status }) => status)).toEqual([200, 200]);
  expect([page, ...files].reduce((sum, file) => sum + (file?.body.length ?? 0), 0)).toBeLessThan(300_000);
});

test("only the console's bundle has the page, and the licenses name its libraries", () => {
  const read = (name: string): string => readFileSync(join(root, "dist", "program", name), "latin1");
  expect(["main.js", "local.js", "serve.js", "console.js"].filter((name) => read(name).includes("/page.css"))).toEqual([
    "console.js",
  ]);
  expect(read("LICENSES.txt")).toContain("This program contains preact ");
});

test("a wrong request gets an exact error, and a wrong message ends only its connection", async () => {
  const socket = await socketWith(url.search);
  const failureOf = async (fields: object): Promise<string> => {
    socket.send(
      JSON.stringify({ type: "start", id: 1, cluster: "demo", route: "health.reports", request: {}, ...fields }),
    );
    for (;;) {
      const text = String((await once(socket, "message"))[0]);
      if (text !== "") return JSON.parse(text).failure.message;
    }
  };
  expect(await failureOf({ route: "constructor" })).toBe("wrong request: there is no such route");
  expect(await failureOf({ cluster: "other" })).toBe("wrong request: no such cluster is open");
  expect(await failureOf({ request: { extra: 1 } })).toMatch(/^wrong request: extra: Invalid key/);
  socket.send("{");
  expect((await once(socket, "close"))[0]).toBe(1008);
  expect((await fetched(`/${url.search}`)).status).toBe(200);
});

test("the browser gets a private file instead of the token, and no password, and an interrupt removes it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-browser-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const browser = join(folder, "browser");
  writeFileSync(browser, '#!/bin/sh\nprintf %s "$*$ETCDCTL_USER" > "$0.new" && mv "$0.new" "$0.words"\n', {
    mode: 0o755,
  });
  const other = await startConsole([nowhere], { BROWSER: browser, ETCDCTL_USER: "root:secret" });
  onTestFinished(other.stop);
  await until("the browser", () => existsSync(`${browser}.words`));
  const file = fileURLToPath(readFileSync(`${browser}.words`, "utf8"));
  expect(readFileSync(file, "utf8")).toContain(`url=${other.url}"`);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(new URL(other.url).search).not.toBe(url.search);
  other.process.kill("SIGINT");
  expect(await once(other.process, "exit")).toEqual([0, null]);
  expect(existsSync(file)).toBe(false);
});

test("a wrong command line ends the command with its reason", async () => {
  const cases = [
    [["--port=65536"], "--port must be between 0 and 65535"],
    [[`--port=${url.port}`], "Choose another --port"],
    [["a", "b"], "a cluster has one name"],
    [["a", "--", "b"], "needs its own --endpoints"],
    [["a", "--", "a", nowhere, "--user=b:c"], "Login for the cluster a\n"],
    [["a", "--", "a", nowhere], 'two clusters have the name "a"'],
  ] as const;
  for (const [words, reason] of cases) {
    const { code, stderr } = await run(quorate, [nowhere, "console", "--no-browser", ...words]);
    expect(stderr).toContain(reason);
    expect(code).not.toBe(0);
  }
});
