import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { testCluster } from "quorate/testing";
import { startGreeter } from "./service.js";

let cluster;
let running;
let lines;

before(async () => {
  cluster = await testCluster();
});
after(() => cluster.stop());

beforeEach(async () => {
  await cluster.reset();
  running = [];
  lines = [];
});
afterEach(() => Promise.all(running.map((greeter) => greeter.stop())));

async function start(name, db = cluster.connect()) {
  const greeter = await startGreeter(db, name, { log: (line) => lines.push(line) });
  running.push(greeter);
  return greeter;
}

const logged = (text) => lines.filter((line) => line.startsWith(text));

async function until(condition) {
  const signal = AbortSignal.timeout(30_000);
  while (!condition()) await sleep(5, undefined, { signal });
}

test("another instance takes over from a crashed leader, with the present settings", async () => {
  const db = cluster.connect();
  await start("a", db);
  await until(() => logged("hello from a").length > 0);
  const b = await start("b");
  await db.put("/greeter/settings/greeting", '"good evening"');
  assert.equal(b.instances.size, 2);

  await cluster.crash(db);
  await cluster.advance("11s", { keepAlive: true });
  await until(() => logged("good evening from b").length > 0 && b.instances.size === 1);
});

test("a bad setting is logged, and harms neither a running nor a new instance", async () => {
  const db = cluster.connect();
  await db.put("/greeter/settings/greeting", '"hi"');
  const a = await start("a");
  await db.put("/greeter/settings/greeting", "42");
  const b = await start("b");
  await until(() => logged("unreadable settings/greeting").length === 2);
  assert.equal(a.settings.get("settings/greeting").value, "hi");

  await db.put("/greeter/settings/greeting", '"ahoy"');
  await until(() => [a, b].every(({ settings }) => settings.get("settings/greeting")?.value === "ahoy"));
});

test("the other instances learn a new address", async () => {
  const [a, b] = [await start("a"), await start("b")];
  await a.move("10.0.0.8:80");
  await until(() => b.instances.get("instances/a").value === "10.0.0.8:80");
});

test("one instance reports for each scheduled time", async () => {
  const greeters = [await start("a"), await start("b")];
  const scheduled = new Date("2030-01-01T00:00:00Z");
  await Promise.all(greeters.map((greeter) => greeter.report(scheduled)));
  assert.equal(logged("report of 2030-01-01").length, 1);
});
