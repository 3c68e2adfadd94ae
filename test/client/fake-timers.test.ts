import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { promisify } from "node:util";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { type Cluster, root, startCluster } from "../support/cluster.ts";

// Only the built library gives grpc-js the real timers.
const { connect } = createRequire(import.meta.url)("quorate/client") as typeof import("../../src/client/exports.ts");

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster(1);
});
afterAll(() => cluster?.destroy());
afterEach(() => {
  vi.useRealTimers();
});

test.each([0, Date.UTC(2100)])("requests, the queue and timeouts ignore fake timers at the time %i", async (now) => {
  vi.useFakeTimers({ now });
  await using db = connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  const puts = Promise.all(Array.from({ length: 300 }, (_, at) => db.put(`${now}/${at}`, "v")));
  vi.advanceTimersByTime(3_600_000);
  await puts;
  expect(await db.count({ prefix: `${now}/` })).toBe(300);
  cluster.member(0).signal("SIGSTOP");
  try {
    await expect(db.get("a", { timeoutMs: 100 })).rejects.toThrow("no answer from");
  } finally {
    cluster.member(0).signal("SIGCONT");
  }
  expect(vi.getTimerCount()).toBe(0);
});

test("a client works if the timers were replaced before it was loaded", async () => {
  const program = `
    for (const name of ["setTimeout", "setInterval", "setImmediate"]) globalThis[name] = () => ({});
    Date.now = () => 0;
    const db = require("quorate/client").connect({ endpoints: process.argv[1], timeoutMs: 60000 });
    db.put("early", "works").then(() => db.get("early")).then(({ value }) => console.log(value)).finally(() => db.close());`;
  const { stdout } = await promisify(execFile)(process.execPath, ["-e", program, ...cluster.endpoints], { cwd: root });
  expect(stdout).toBe("works\n");
});
