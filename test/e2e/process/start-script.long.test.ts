/** What bin/quorate and bin/start.sh find out before they start Node. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";

/** Runs its arguments without writable and executable memory, as systemd does with MemoryDenyWriteExecute=yes. */
const PROTECTED = `
import ctypes, os, sys
if ctypes.CDLL(None).prctl(65, 1, 0, 0, 0): sys.exit("no PR_SET_MDWE")
os.execvp(sys.argv[1], sys.argv[1:])`;

import { startCluster } from "../../support/cluster.ts";

let directory: string;
/** Starts Quorate as nohup does in the background of a script: without SIGHUP and SIGINT. */
let program: string;
let cluster: Cluster;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-signals-"));
  program = join(directory, "quorate");
  await writeFile(program, `#!/bin/sh\ntrap "" HUP INT\nexec ${quorate} "$@"\n`, { mode: 0o755 });
  cluster = await startCluster(1, [], program);
});
afterAll(async () => {
  await cluster?.destroy();
  await rm(directory, { recursive: true, force: true });
});

/** Starts a command for clusters. The result grows with its output. */
function command(...words: string[]): { child: ChildProcess; output: string } {
  const child = spawn(program, words, {
    env: { ...process.env, ETCDCTL_ENDPOINTS: cluster.endpoints.join() },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const started = { child, output: "" };
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    started.output += text;
  });
  return started;
}

test("a watch goes on after ignored signals, and ends with SIGTERM", async () => {
  const client = cluster.client();
  await client.put("k", "first");
  const watch = command("watch", "k", "--rev=1");
  await until("the first event", () => watch.output.includes("first"));
  for (const signal of ["SIGHUP", "SIGINT"] as const) {
    watch.child.kill(signal);
    await client.put("k", signal);
    await until(`the event after ${signal}`, () => watch.output.includes(signal));
  }
  watch.child.kill("SIGTERM");
  expect(await once(watch.child, "exit")).toEqual([null, "SIGTERM"]);
});

test("like etcdctl, a lock is released at SIGINT, even in the background of a script", async () => {
  const lock = command("lock", "l");
  await until("the lock", () => lock.output.startsWith("l/"));
  lock.child.kill("SIGINT");
  await once(lock.child, "exit");
  const client = cluster.client();
  expect(await client.get(lock.output.split("\n")[0] ?? "")).toBeUndefined();
});

test("like etcdctl, a lock passes ignored hang-ups and descriptors on to its program", async () => {
  const script = 'exec "$0" lock passed -- sh -c "kill -HUP \\$\\$; echo alive >&7" 7>&1 >/dev/null';
  const { stdout } = await run("sh", ["-c", script, program], { env: { ETCDCTL_ENDPOINTS: cluster.endpoints.join() } });
  expect(stdout).toBe("alive\n");
});

test("SIGUSR1 does not open Node's debugger", async () => {
  const member = cluster.member(0);
  member.signal("SIGUSR1");
  for (let count = 0; count < 20; count++) await cluster.client(member).put("k", "after SIGUSR1");
  expect(member.log).not.toMatch(/debugger|inspector/i);
});

test("like etcd, a member goes on after an ignored SIGHUP, and stops at SIGINT", async () => {
  const member = cluster.member(0);
  member.signal("SIGHUP");
  await cluster.client(member).put("k", "after SIGHUP");
  expect(await member.kill("SIGINT")).toEqual({ code: null, signal: "SIGINT" });
  expect(member.log).toContain("closed etcd server");
});

test.each([[], ["endpoint", "health"]])(
  "without writable and executable memory, the only line names the setting of systemd: quorate %s",
  (...words) => {
    // Commands for clusters check it only in a unit of systemd.
    const env = { ...process.env, INVOCATION_ID: words.length > 0 ? "1" : "" };
    const { status, stderr } = spawnSync("python3", ["-c", PROTECTED, quorate, ...words], { encoding: "utf8", env });
    expect(stderr).toMatch(/^quorate: .*set MemoryDenyWriteExecute=no.*\n$/);
    expect(status).toBe(1);
  },
);
