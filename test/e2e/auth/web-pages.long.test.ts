/** What a web page can do to a member on the browser's machine. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { launchChromium } from "../../support/chromium.ts";
import type { MemberProcess } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";

/** The browser resolves this name to 127.0.0.1, as it does after DNS rebinding. */
const REBOUND = "rebound.example";
const PUT = '{"key":"cGFnZQ==","value":"MQ=="}';

const site = createServer((_, response) => response.setHeader("content-type", "text/html").end("<p>news</p>"));
let siteUrl: string;
let browser: Browser;

beforeAll(async () => {
  const [port] = await freePorts(1);
  await once(site.listen(port, "127.0.0.1"), "listening");
  siteUrl = `http://127.0.0.1:${port}`;
  browser = await launchChromium([REBOUND]);
});
afterAll(async () => {
  await browser?.close();
  site.close();
});

async function open(url: string): Promise<Page> {
  const page = await browser.newPage();
  onTestFinished(() => page.close());
  await page.goto(url);
  return page;
}

/** Returns the status of the response, if the browser shows it to the page. */
const post = (page: Page, url: string): Promise<number | "hidden"> =>
  page.evaluate(
    ({ url, body }) =>
      fetch(url, { method: "POST", body }).then(
        ({ status }) => status,
        () => "hidden" as const,
      ),
    { url, body: PUT },
  );

const opensWebSocket = (page: Page, host: string): Promise<boolean> =>
  page.evaluate(
    (url) =>
      new Promise<boolean>((resolve) => {
        const socket = new WebSocket(url);
        socket.onopen = () => resolve(true);
        socket.onerror = () => resolve(false);
      }),
    `ws://${host}/v3/watch`,
  );

async function isWritten({ endpoint }: MemberProcess): Promise<boolean> {
  const response = await fetch(`http://${endpoint}/v3/kv/range`, { method: "POST", body: '{"key":"cGFnZQ=="}' });
  expect(response.status).toBe(200);
  return "kvs" in ((await response.json()) as object);
}

test("by default, no page reads or writes keys", async () => {
  const member = (await startForTest(1)).member(0);
  // The second page has the origin "null".
  for (const page of [await open(siteUrl), await open("about:blank")]) {
    expect(await post(page, `http://${member.endpoint}/v3/kv/put`)).toBe("hidden");
    expect(await opensWebSocket(page, member.endpoint)).toBe(false);
  }
  await member.logged(`"origin":"${siteUrl}"`);

  const host = `${REBOUND}:${member.clientPort}`;
  const rebound = await open(`http://${host}/version`);
  expect(await post(rebound, "/v3/kv/put")).toBe(403);
  expect(await opensWebSocket(rebound, host)).toBe(false);
  expect(await rebound.evaluate(async () => (await fetch("/v3/kv/range?key=cGFnZQ==")).ok)).toBe(false);
  expect(await isWritten(member)).toBe(false);
});

test("the peer port keeps pages from Raft, whatever --cors allows", async () => {
  const member = (await startForTest(1, ["--cors=*"])).member(0);
  expect(await post(await open(`${member.peerUrl}/version`), "/members/promote/1")).toBe(403);
  const rebound = await open(`http://${REBOUND}:${member.peerPort}/version`);
  const statusOf = async (headers: Record<string, string>) => (await fetch("/raft/probing", { headers })).status;
  for (const headers of [{}, { "accept-language": "", "accept-encoding": "gzip" }, { range: "bytes=0-" }]) {
    expect(await rebound.evaluate(statusOf, headers)).toBe(403);
  }
});

test.each(["its origin", "*"])("--cors with %s lets a page in", async (allowed) => {
  const member = (await startForTest(1, [`--cors=${allowed === "*" ? "*" : siteUrl}`])).member(0);
  const page = await open(siteUrl);
  expect(await post(page, `http://${member.endpoint}/v3/kv/put`)).toBe(200);
  expect(await opensWebSocket(page, member.endpoint)).toBe(true);
  expect(await isWritten(member)).toBe(true);
});
