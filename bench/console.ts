/**
 * Measures the Keys page of the console with many keys, on Quorate and on etcd. Needs Linux and Chromium. Fails if a target
 * is missed.
 *
 * usage: node --import tsx bench/console.ts [--keys 1000000] [--members 3] [--flat] [--seconds 10] [--data DIR] [quorate] [etcd]
 * after `npm run build`. With --data, the filled members stay in that directory, and the next run uses them.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import WebSocket from "ws";
import { PutRequest, type RequestOp } from "../proto/generated/etcdserverpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { launchChromium } from "../test/support/chromium.ts";
import type { ApiClient } from "../test/support/client.ts";
import { Cluster, memberAt, quorate } from "../test/support/cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { freePorts } from "../test/support/ports.ts";
import { machine } from "./machine.ts";

const TARGETS = { ms: 1_000, megabytes: 300, ratio: 1.2 };
const PATIENCE_MS = 600_000;
const BATCH = 128;

const { values, positionals } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    members: { type: "string", default: "3" },
    seconds: { type: "string", default: "10" },
    flat: { type: "boolean", default: false },
    data: { type: "string" },
  },
  allowPositionals: true,
});
const [keys, memberCount, seconds] = (["keys", "members", "seconds"] as const).map((name) => {
  const number = Number(values[name]);
  if (!Number.isSafeInteger(number) || number < 1) throw new Error(`--${name} must be a positive whole number`);
  return number;
}) as [number, number, number];

const KINDS = ["configmaps", "events", "leases", "pods", "secrets"];

/** About 55 bytes. */
function keyOf(at: number): string {
  const id = (Math.imul(at, 0x9e3779b1) >>> 0).toString(16).padStart(8, "0");
  const key = `/registry/${KINDS[at % KINDS.length]}/tenant-${at % 201}/checkout-worker-${id}`;
  return values.flat ? key.replaceAll("/", "_") : key;
}

async function filledCluster(directory: string, binary: string): Promise<Cluster> {
  const file = join(directory, "ports.json");
  const isFilled = existsSync(file);
  if (!isFilled) rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const ports: number[] = isFilled ? JSON.parse(readFileSync(file, "utf8")) : await freePorts(2 * memberCount);
  const places = Array.from({ length: memberCount }, (_, at) => ({
    name: `m${at + 1}`,
    client: ports[2 * at] as number,
    peer: ports[2 * at + 1] as number,
  }));
  const initial = places.map(({ name, peer }) => `${name}=http://127.0.0.1:${peer}`).join();
  const members = places.map((place) => memberAt(directory, place, initial, [], binary));
  const cluster = new Cluster(members, directory);
  for (const member of members) member.start();
  for (const member of members) await member.ready(PATIENCE_MS);
  if (isFilled) return cluster;
  const client = cluster.client(await cluster.leader());
  const value = Buffer.alloc(100, "v");
  for (let first = 0; first < keys; first += BATCH) {
    const success = Array.from({ length: Math.min(BATCH, keys - first) }, (_, at): RequestOp => {
      return { request: { kind: "requestPut", value: PutRequest.create({ key: keyOf(first + at), value }) } };
    });
    await client.unary(rpcs.KVTxn, { success });
  }
  writeFileSync(file, JSON.stringify(ports));
  return cluster;
}

/** Runs a new console, which knows no keys yet. Returns the result and the console's peak of memory. */
async function withConsole<Result>(endpoint: string, use: (url: string) => Promise<Result>) {
  const child = spawn(quorate, ["console", "bench", "--no-browser", `--endpoints=${endpoint}`], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  process.once("exit", () => child.kill());
  try {
    const [line] = await Promise.race([once(createInterface(child.stdout), "line"), exited]);
    const result = await use(/http:\S+/.exec(line)?.[0] ?? "");
    const peak = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1];
    return { ...result, megabytes: (Number(peak) * 1024) / 1e6 };
  } finally {
    child.kill();
    await exited;
  }
}

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

/** From the opening of the address, or the input of the text, until the page shows the result. */
async function waits(url: string) {
  const browser = await launchChromium();
  try {
    const page = await browser.newPage();
    page.setDefaultTimeout(PATIENCE_MS);
    // Playwright's own waits look only twice a second.
    const shows = (selector: string, text: string) =>
      page.evaluate(`new Promise((resolve, reject) => {
        const isShown = () => document.querySelector("${selector}")?.textContent.includes("${text}");
        const look = () => (isShown() ? resolve() : setTimeout(look, 10));
        look();
        setTimeout(() => reject(new Error("the page does not show: ${text}")), ${PATIENCE_MS});
      })`);
    const search = (text: string, selector: string, shown: string) =>
      timeOf(() => Promise.all([page.getByLabel("Search all keys").fill(text), shows(selector, shown)]));
    // A new browser takes long for its first page and its first text.
    await page.goto("data:text/html,<p>Text <code>and code</code><input>");
    await page.screenshot();
    const first = await timeOf(async () => {
      await page.goto(`${url}#/keys`);
      await shows("[role=tree]", values.flat ? "checkout" : "secrets/");
    });
    const beginning = await search(keyOf(keys - 1).slice(0, -1), "[aria-label='Found keys']", keyOf(keys - 1));
    await shows(".key-summary", " found.");
    const middle = keyOf(keys >> 1);
    const rare = await search(middle.slice(-8), "[role=tree]", middle);
    const common = await search("checkout", ".key-summary", `${keys.toLocaleString("en-US")} keys found`);
    return { first, beginning, rare, common };
  } finally {
    await browser.close();
  }
}

/** Returns the times of one client's puts. */
async function putUntil(client: ApiClient, end: Promise<unknown>): Promise<number[]> {
  let hasEnded = false;
  const ended = end.finally(() => {
    hasEnded = true;
  });
  const times: number[] = [];
  for (; !hasEnded; await sleep(2)) times.push(await timeOf(() => client.put("/registry/other-client", "v")));
  await ended;
  return times;
}

/** Makes the request of the page without a browser, which would take processors from the members of this machine. */
async function putsDuringUse(url: string, client: ApiClient) {
  const socket = new WebSocket(url.replace("http", "ws"), { origin: new URL(url).origin });
  await once(socket, "open");
  const send = (message: object): void => socket.send(JSON.stringify({ id: 1, ...message }));
  const loaded = new Promise<void>((resolve, reject) => {
    socket.on("message", (data) => {
      const isHeartbeat = String(data) === "";
      if (isHeartbeat) return;
      const { value, failure } = JSON.parse(String(data));
      if (failure !== undefined) reject(new Error(failure.message));
      else if (value.state !== "loading") resolve();
      send({ type: "next" });
    });
  });
  const views = ["", "/", "/registry/", "/registry/pods/"].map((prefix) => ({ prefix, from: "" }));
  send({ type: "start", cluster: "bench", route: "keys.tree", request: { separator: "/", views } });
  const [loadMs, loading] = await Promise.all([timeOf(() => loaded), putUntil(client, loaded)]);
  const following = await putUntil(client, sleep(1_000 * seconds));
  socket.close();
  return { loadMs, loading, following };
}

const p99Of = (times: readonly number[]): number =>
  times.toSorted((one, other) => one - other)[Math.floor(0.99 * times.length)] ?? Number.NaN;

async function measure(program: string, cluster: Cluster): Promise<void> {
  const leader = await cluster.leader();
  const client = cluster.client(leader);
  const row = (what: string, value: number, unit: string, target = Number.POSITIVE_INFINITY): void => {
    const isMet = value <= target;
    if (!isMet) process.exitCode = 1;
    console.log(`| ${program} | ${what} | ${value.toFixed(value < 20 ? 2 : 0)} ${unit}${isMet ? "" : ", MISSED"} |`);
  };
  const shown = await withConsole(leader.endpoint, waits);
  row("first screen", shown.first, "ms", TARGETS.ms);
  row("search for a beginning, right afterwards", shown.beginning, "ms", TARGETS.ms);
  row("search that finds one key", shown.rare, "ms", TARGETS.ms);
  row("search that finds all keys", shown.common, "ms", TARGETS.ms);
  // The first puts warm the members up.
  await putUntil(client, sleep(1_000 * seconds));
  const before = await putUntil(client, sleep(1_000 * seconds));
  const used = await withConsole(leader.endpoint, (url) => putsDuringUse(url, client));
  const after = await putUntil(client, sleep(1_000 * seconds));
  const usual = p99Of([...before, ...after]);
  row("peak memory of the command", Math.max(shown.megabytes, used.megabytes), "MB", TARGETS.megabytes);
  row("loading all names", used.loadMs / 1_000, "s");
  row(`usual p99 of puts (${p99Of(before).toFixed(2)} before, ${p99Of(after).toFixed(2)} after)`, usual, "ms");
  row("p99 while the names load", p99Of(used.loading) / usual, "times", TARGETS.ratio);
  row("p99 afterwards", p99Of(used.following) / usual, "times", TARGETS.ratio);
}

const data = values.data === undefined ? mkdtempSync(join(tmpdir(), "quorate-bench-")) : resolve(values.data);
const { cpu, cores, node, etcd, load } = machine(tmpdir());
console.log(`${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}, etcd ${etcd}, ${keys} keys\n`);
console.log("| Program | Figure | Result |\n|---|---|---|");
try {
  for (const program of positionals.length > 0 ? positionals : ["quorate", "etcd"]) {
    const binary = { quorate, etcd: etcdBinary }[program];
    if (binary === undefined) throw new Error(`cannot run ${program}: name quorate or etcd, and have etcd on the PATH`);
    const name = `${program}-${memberCount}-members-${keys}${values.flat ? "-flat" : ""}-keys`;
    const cluster = await filledCluster(join(data, name), binary);
    try {
      await measure(program, cluster);
    } finally {
      for (const member of cluster.members) cluster.client(member).close();
      for (const member of cluster.members) await member.kill("SIGTERM");
    }
  }
} catch (error) {
  console.error(error);
  process.exitCode = 1;
} finally {
  if (values.data === undefined) rmSync(data, { recursive: true, force: true });
}
// This also ends the members of a cluster that could not be filled.
process.exit();
