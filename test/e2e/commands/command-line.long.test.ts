/** What `quorate` has and etcdctl has not. The matrix of etcdctl compares the other commands. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, quorate, startAll, startCluster } from "../../support/cluster.ts";
import { CommandSession, run } from "../../support/etcdctl.ts";
import { forTest, startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";
import { commandsFor } from "./command-line.ts";

let cluster: Cluster;
let directory: string;
const { type, printed } = commandsFor(() => cluster);

/** It runs during all tests, so that the last one need not wait. */
let quietWatch: CommandSession;
let quietTime: Promise<void>;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-command-line-"));
  cluster = await startCluster(3);
  quietWatch = new CommandSession(quorate, cluster.endpoints, ["watch", "quiet"]);
  // Longer than a member needs to notice that a client sends too many PINGs.
  quietTime = sleep(12_000);
});
afterAll(async () => {
  await quietWatch?.stop();
  await cluster?.destroy();
  await rm(directory, { recursive: true, force: true });
});

test("diff prints what has changed between two revisions", async () => {
  const revision = async (): Promise<string> =>
    JSON.parse(await printed("get", "d/", "-w", "json")).header.revision.toString();
  await printed("put", "d/changed", "first\nsecond\nthird");
  await printed("put", "d/deleted", "1");
  await printed("put", "d/same", "1");
  const before = await revision();
  await printed("put", "d/changed", "first\n2nd\nthird");
  await printed("del", "d/deleted");
  await printed("put", "d/new", "x");
  await printed("put", "d/same", "1");
  const after = await revision();
  await printed("put", "d/later", "1");
  expect(await printed("diff", "d/", "--rev", before, "--to", after)).toBe(`\
d/changed
- second
+ 2nd
d/deleted (deleted)
- 1
d/new (new)
+ x
`);
  expect(await printed("diff", "d/", "--rev", after, "-w", "json")).toBe(
    `{"key":"${Buffer.from("d/later").toString("base64")}","before":null,"after":"MQ=="}\n`,
  );
  await printed("compaction", after);
  expect(await type(["diff", "d/", "--rev", before])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("Choose a later --rev"),
  });
});

test("top shows all members of the cluster once if there is no terminal", async () => {
  const { code, stdout } = await type(["top"], { ETCDCTL_ENDPOINTS: cluster.endpoints[0] });
  expect(code).toBe(0);
  expect(stdout.match(/ leader /g)).toHaveLength(1);
  expect(stdout.match(/ follower /g)).toHaveLength(2);
  for (const endpoint of cluster.endpoints) expect(stdout).toContain(endpoint);
  expect(stdout).not.toContain("\x1b");
});

test("reports each member that cannot be reached, and prints the others", async () => {
  const [closed = 0] = await freePorts(1);
  const [first = ""] = cluster.endpoints;
  const why = `the member cannot be reached: connect ECONNREFUSED 127.0.0.1:${closed}`;
  const env = { ETCDCTL_ENDPOINTS: `${first},127.0.0.1:${closed}` };
  expect(await type(["endpoint", "status"], env)).toEqual({
    code: 1,
    stdout: expect.stringMatching(new RegExp(`^${first}, [0-9a-f]+, .*\\n$`)),
    stderr: `Failed to get the status of endpoint 127.0.0.1:${closed} (${why})\n`,
  });
});

test("ends without an error when its reader has seen enough", async () => {
  const values = Array.from({ length: 3 }, (_, i) => ["put", `large/${i}`, "x".repeat(100_000)]);
  for (const words of values) await printed(...words);
  const script = 'set -o pipefail; "$0" get large/ --prefix | head -n 1';
  expect(await type(["-c", script, quorate], {}, "bash")).toEqual({ code: 141, stdout: "large/0\n", stderr: "" });
});

test("TLS: the flags of etcdctl, for requests and for metrics", async () => {
  const certificates = new Certificates();
  const member = (await startAll(forTest(await createSecureCluster(certificates, [quorate])))).member(0);
  const at = certificates.path;
  const shown = { ETCDCTL_CERT: at("client.crt"), ETCDCTL_KEY: at("client.key") };
  const trusting = { ...shown, ETCDCTL_CACERT: at("ca.crt") };
  for (const address of [member.endpoint, `https://${member.endpoint}`]) {
    const env = { ...trusting, ETCDCTL_ENDPOINTS: address };
    expect(await type(["put", "a", "1"], env)).toMatchObject({ code: 0, stdout: "OK\n" });
  }
  const env = { ...shown, ETCDCTL_ENDPOINTS: member.endpoint };
  expect(await type(["get", "a"], { ...env, ETCDCTL_DIAL_TIMEOUT: "5s" })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("certificate"),
  });
  expect(await type(["get", "a", "--insecure-skip-tls-verify"], env)).toMatchObject({ code: 0, stdout: "a\n1\n" });
  const { stdout } = await type(["top"], { ...trusting, ETCDCTL_ENDPOINTS: member.endpoint });
  expect(stdout).toMatch(/leader │ +3\.\d+\.\d+ │ +\d+ │/);
});

test("as etcdctl and etcdutl, it serves scripts that back up a cluster", async () => {
  const [etcdctl, etcdutl, file] = ["etcdctl", "etcdutl", "backup.db"].map((name) => join(directory, name));
  await symlink(quorate, etcdctl as string);
  await symlink(quorate, etcdutl as string);
  const env = { ETCDCTL_API: "3", ETCDCTL_ENDPOINTS: cluster.endpoints[0] };
  expect(await type(["snapshot", "save", file as string], env, etcdctl)).toMatchObject({
    code: 0,
    stdout: `Snapshot saved at ${file}\n`,
  });
  const status = await type(["-w", "json", "snapshot", "status", file as string], {}, etcdutl);
  expect(JSON.parse(status.stdout)).toMatchObject({ hash: expect.any(Number), totalKey: expect.any(Number) });
  const data = `--data-dir=${join(directory, "restored")}`;
  expect(await type(["snapshot", "restore", file as string, data], env, etcdctl)).toMatchObject({ code: 0 });
});

test("names may be abbreviated, and arguments that Node cannot pass on are refused", async () => {
  const revision = /"revision":(\d+)/.exec(await printed("put", "k", "v", "-w", "json"))?.[1] ?? "";
  expect(await printed("compact", revision)).toBe(`compacted revision ${revision}\n`);
  expect(await printed("mem", "list")).toContain("started");
  // The shell passes a byte that is no UTF-8.
  const { code, stderr } = await run("sh", ["-c", `exec ${quorate} put "$(printf 'caf\\351')" x`]);
  expect(`${code} ${stderr}`).toMatch(/^128 Error: "caf.*" has bytes that are no UTF-8\n/);
});

test("watches that are typed end with the input, like etcdctl's", async () => {
  const command = `printf 'watch a\\n' | ${quorate} watch -i --endpoints=${cluster.endpoints[0]}`;
  const { code, stderr } = await run("sh", ["-c", command], { timeoutMs: 60_000 });
  expect(`${code} ${stderr}`).toBe("3 Error: error reading watch request line: EOF\n");
});

test("a candidate that gives up leaves no key", async () => {
  const env = { ...process.env, ETCDCTL_ENDPOINTS: cluster.endpoints.join() };
  const elect = () => spawn(quorate, ["elect", "E", "v"], { env, stdio: "ignore" });
  const keys = async (): Promise<number> =>
    (await printed("get", "--prefix", "E/", "--keys-only")).split("E/").length - 1;
  const leader = elect();
  await expect.poll(keys, { timeout: 60_000 }).toBe(1);
  const waiting = elect();
  await expect.poll(keys, { timeout: 60_000 }).toBe(2);
  for (const [child, left] of [
    [waiting, 1],
    [leader, 0],
  ] as const) {
    child.kill("SIGINT");
    await once(child, "exit");
    expect(await keys()).toBe(left);
  }
});

test("all commands log in", async () => {
  const one = await startForTest(1);
  const env = { ETCDCTL_ENDPOINTS: one.endpoints.join() };
  const root = { ...env, ETCDCTL_USER: "root:secret" };
  for (const words of [
    ["user", "add", "root:secret"],
    ["user", "grant-role", "root", "root"],
    ["auth", "enable"],
  ]) {
    expect(await type(words, env)).toMatchObject({ code: 0 });
  }
  expect(await type(["user", "list"], env)).toMatchObject({ code: 1, stdout: "" });
  expect(await type(["user", "list"], root)).toMatchObject({ code: 0, stdout: "root\n" });
  expect(await type(["role", "add", "app"], root)).toMatchObject({ code: 0, stdout: "Role app created\n" });

  // A final line break is part of a password, except beside a member that has dropped it from its password file.
  const fromFile = { ...env, ETCDCTL_USER: "root:secret\r\n" };
  expect((await type(["user", "list"], fromFile)).stderr).toContain("invalid user ID or password");
  expect(await type(["user", "list"], { ...fromFile, ETCD_ROOT_PASSWORD_FILE: "file" })).toMatchObject({ code: 0 });
});

test("a watch without changes is kept", async () => {
  await quietTime;
  await printed("put", "quiet", "at last");
  expect(await quietWatch.until("at last")).toBe("PUT\nquiet\nat last\n");
});
