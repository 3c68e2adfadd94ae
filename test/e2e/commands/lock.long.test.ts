/** No process of a job may run when another client can have its lock. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { rowsOfProc, rowsOfPs, runningProcesses } from "../../../src/tools/cli/leases/job/process-table.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { directoryForTest } from "../../support/fixtures.ts";
import { LossyRelay } from "../../tools/console/lossy-relay.ts";
import { oneMember } from "../../tools/console/servers.ts";

const site = oneMember(quorate);
const PATIENT = { timeout: 60_000 };
const env = () => ({
  ETCDCTL_ENDPOINTS: site.member.endpoint,
  ETCDCTL_DIAL_TIMEOUT: "60s",
  ETCDCTL_COMMAND_TIMEOUT: "60s",
  QUORATE: quorate,
});

/** All ignore SIGTERM: the program, a child without variables, and an orphan in its own session. */
const STUBBORN = `trap '' TERM; env -i sleep 100 & echo $! >>pids; (setsid sleep 100 & echo $! >>pids); echo $$ >>pids; : >ready; wait`;

/** Starts a command in its own process group and directory, and waits for the file `ready`. */
async function start(words: readonly string[], program = quorate) {
  const cwd = directoryForTest();
  const child = spawn(program, words, { cwd, detached: true, env: { ...process.env, ...env() } });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  const ended = once(child, "exit").then(([code, signal]) => code ?? signal);
  const read = (file: string) => (existsSync(join(cwd, file)) ? readFileSync(join(cwd, file), "utf8") : undefined);
  await expect.poll(() => read("ready") !== undefined || /^(\w+)\/\w+$/m.test(output), PATIENT).toBe(true);
  const pids = (read("pids")?.match(/\d+/g) ?? []).map(Number);
  const running = () => runningProcesses().filter(({ pid }) => pids.includes(pid)).length;
  return { child, pid: child.pid as number, cwd, ended, read, running, output: () => output };
}

const lock = (name: string, script: string, ...flags: string[]) =>
  start(["lock", name, ...flags, "--", "sh", "-c", script]);
const holders = (name: string) => site.client.count({ prefix: `${name}/` });
const portOfMember = () => Number(site.member.endpoint.split(":")[1]);

/** Returns what `look` says at the time at which the next client has the lock. */
async function atTakeover<Result>(name: string, look: () => Result): Promise<Result> {
  await using _ = await site.client.lock(name);
  return look();
}

test("after a partition, the job has ended before the next client gets the lock", async () => {
  const relay = await LossyRelay.start([portOfMember()]);
  const job = await lock("partition", STUBBORN, `--endpoints=${relay.endpoints}`, "--ttl=5");
  const idle = await start(["lock", "idle", `--endpoints=${relay.endpoints}`, "--ttl=5"]);
  expect(job.running()).toBe(3);
  relay.hang();
  expect(await atTakeover("partition", job.running)).toBe(0);
  expect([await job.ended, await idle.ended]).toEqual([1, 1]);
  expect(job.output()).toContain("the lock is lost, so the program was stopped: the lease was not renewed in time");
  expect(idle.output()).toContain("session expired");
});

test.each(["SIGKILL", "SIGSTOP"] as const)("after %s for the command, the job ends in time", async (signal) => {
  const job = await lock(signal, STUBBORN, "--ttl=5");
  job.child.kill(signal);
  expect(await atTakeover(signal, job.running)).toBe(0);
  job.child.kill("SIGCONT");
  expect(await job.ended).toBe(signal === "SIGSTOP" ? 1 : signal);
});

test("a fault of four seconds does not end the job", async () => {
  const relay = await LossyRelay.start([portOfMember()]);
  const job = await lock("fault", ": >ready; read line", `--endpoints=${relay.endpoints}`);
  relay.hang();
  await setTimeout(4_000);
  relay.cut();
  // Without a further renewal, the job would have been stopped by then.
  await setTimeout(5_000);
  job.child.stdin.end("go on\n");
  expect(await job.ended, job.output()).toBe(0);
});

test.each(["deleted", "revoked"])("a lock that is %s ends the job and a nested job", async (how) => {
  const nested = `exec "$QUORATE" lock inner-${how} -- sh -c '${STUBBORN.replace("''", '""')}'`;
  const job = await lock(how, nested, "--ttl=600");
  const [, key = ""] = /(\S+)/.exec((await run(quorate, ["get", "--prefix", `${how}/`], { env: env() })).stdout) ?? [];
  const words = how === "deleted" ? ["del", key] : ["lease", "revoke", key.slice(how.length + 1).padStart(17, "0")];
  expect((await run(quorate, words, { env: env() })).code).toBe(0);
  expect(await job.ended).toBe(1);
  expect(job.running()).toBe(0);
});

test("the job ends with its watchdog", async () => {
  const job = await lock("watchdog", "echo $$ >pids; : >ready; exec sleep 100");
  const watchdog = runningProcesses().find(({ pid, parent, group }) => parent === job.pid && group === pid);
  process.kill(watchdog?.pid as number, "SIGKILL");
  expect(await job.ended).toBe(1);
  expect([job.running(), await holders("watchdog")]).toEqual([0, 0]);
});

test.each([
  ["SIGTERM", "the command", 1],
  ["SIGHUP", "the command", 1],
  ["SIGUSR1", "the command", 1],
  ["SIGINT", "the process group", -1],
] as const)("%s for %s reaches the job once, and the lock stays until its end", async (signal, _, sign) => {
  const script = `
    const fs = require("fs");
    for (const name of ["${signal}", "SIGUSR2"]) process.on(name, () => fs.appendFileSync("got", name + " "));
    process.stdin.resume();
    fs.writeFileSync("ready", "");`;
  const job = await start(["lock", signal, "--", process.execPath, "-e", script]);
  process.kill(sign * job.pid, signal);
  await expect.poll(() => job.read("got"), PATIENT).toContain(signal);
  job.child.kill("SIGUSR2");
  await expect.poll(() => job.read("got"), PATIENT).toContain("SIGUSR2");
  expect(await holders(signal)).toBe(1);
  job.child.stdin.end();
  expect([await job.ended, job.read("got"), await holders(signal)]).toEqual([0, `${signal} SIGUSR2 `, 0]);
});

test.each(["SIGTERM", "SIGHUP"] as const)("%s does not reach the running task of the job", async (signal) => {
  const script = `trap ': >got' ${signal.slice(3)}; exec 3<&0; (: >ready; read line <&3) & wait $!; wait $!`;
  const job = await lock(`task-${signal}`, script);
  job.child.kill(signal);
  await expect.poll(() => job.read("got"), PATIENT).toBe("");
  job.child.stdin.end("finish\n");
  expect(await job.ended, job.output()).toBe(0);
});

test("a signal that kills the job's program also ends its children", async () => {
  const job = await lock("orphans", "env -i sleep 100 & echo $! >pids; : >ready; wait");
  job.child.kill("SIGTERM");
  expect([await job.ended, job.running()]).toEqual(["SIGTERM", 0]);
});

test.each([":", "trap '' HUP", "ulimit -Sn 300"])("after `%s`, the job has the caller's settings", async (setting) => {
  const given = { "spring.profile": "a\nb=c", "a-b": "x".repeat(100_000), BASH_ENV: "/it's/missing", plain: "1\n.=2" };
  // Node has raised its own limit, so a shell reports that of the job.
  const report = `sh -c 'ulimit -Sn'; exec "$NODE" -p 'JSON.stringify(process.env)'`;
  const script = `${setting}; task() { :; }; export -f task; ulimit -Sn; exec "$QUORATE" lock settings bash -c "$0"`;
  const variables = { ...env(), ...given, NODE: process.execPath };
  const { stdout, stderr } = await run("bash", ["-c", script, report], { env: variables });
  const [own, ofJob, text = ""] = stdout.split("\n");
  expect([ofJob, stderr]).toEqual([own, ""]);
  const got = JSON.parse(text);
  expect(got).toMatchObject({ ...given, "BASH_FUNC_task%%": expect.any(String) });
  expect(Object.keys(got).filter((name) => name.startsWith("QUORATE_CALLER"))).toEqual([]);
});

test("at a terminal, the job reads its input, and Ctrl-C ends it with its children", async () => {
  const file = join(directoryForTest(), "job");
  writeFileSync(file, "sleep 100 & echo $! >pids; : >ready; read a; read b </dev/tty; echo $a $b >got; wait");
  const line = `exec ${quorate} lock terminal -- sh ${file}`;
  const job = await start(["--quiet", "--return", "/dev/null", "--command", line], "script");
  job.child.stdin.write("one\ntwo\n");
  await expect.poll(() => job.read("got"), PATIENT).toBe("one two\n");
  job.child.stdin.write("\x03");
  expect(await job.ended).toBe(130);
  expect([job.running(), await holders("terminal")]).toEqual([0, 0]);
});

test("a nested job has the variables of its own lock, and its exit code is passed on", async () => {
  const words = ["lock", "outer", "--", quorate, "lock", "inner", "--", "sh", "-c", "echo $ETCD_LOCK_KEY; exit 7"];
  expect(await run(quorate, words, { env: env() })).toMatchObject({
    code: 7,
    stdout: expect.stringMatching(/^inner\/\w+\n$/),
  });
  expect([await holders("outer"), await holders("inner")]).toEqual([0, 0]);
});

test("a job that ends by itself may leave a service running", async () => {
  const job = await lock("service", "sleep 100 >/dev/null 2>&1 & echo $! >pids; : >ready");
  expect([await job.ended, job.running()]).toEqual([0, 1]);
  process.kill(Number(job.read("pids")));
});

test.each([
  [["lock", "", "--", "true"], 128, "has no name"],
  [["lock", "--", "true"], 128, "has no name"],
  [["lock", "empty", "--"], 128, "no program"],
  [["lock", "missing", "--", "./no-such-program"], 1, "ENOENT"],
  [["elect", "", "ann"], 128, "is empty"],
])("%j fails", async (words, code, reason) => {
  expect(await run(quorate, words, { env: env() })).toMatchObject({ code, stderr: expect.stringContaining(reason) });
});

test("ps gives the same facts as /proc", () => {
  const [proc, ps] = [rowsOfProc(), rowsOfPs()].map((rows) => rows.find(({ pid }) => pid === process.pid));
  expect(ps).toMatchObject({ parent: proc?.parent, group: proc?.group });
  expect(ps?.environment()).toContain("PATH=");
});
