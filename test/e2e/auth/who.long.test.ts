/** `top --clients` and `audit` with two members of Quorate and one of etcd. The tests build on each other. */
import { constants, openSync, readFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { DeleteRangeRequest, PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { StoredLine } from "../../../src/tools/cli/access/audit/search.ts";
import type { UsageSummary } from "../../../src/tools/cli/usage/summary.ts";
import { ApiClient } from "../../support/client.ts";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary, patient, run } from "../../support/etcdctl.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { startWatch } from "../../support/watching.ts";
import { doctor } from "../../tools/doctor/visit.ts";

const PATIENT = { timeout: 60_000 };
const address = expect.stringMatching(/^127\.0\.0\.1:\d+$/);
let cluster: Cluster;
let files: string[];

beforeAll(async () => {
  cluster = await startCluster(
    3,
    ({ name }, _, folder) => [
      "--bcrypt-cost=4",
      ...(name === "m3" ? [] : [`--audit-log=${join(folder, `${name}.audit`)}`]),
    ],
    [quorate, quorate, etcdBinary],
  );
  files = ["m1", "m2"].map((name) => join(cluster.directory, `${name}.audit`));
  await letFirstLead();
});
afterAll(() => cluster.destroy());

async function letFirstLead(): Promise<void> {
  const targetID = (await cluster.client().status()).header?.memberId ?? 0n;
  await cluster.client(await cluster.leader()).unary(rpcs.MaintenanceMoveLeader, { targetID });
}

function newClient(at: number): ApiClient {
  const client = new ApiClient(cluster.member(at).endpoint);
  onTestFinished(() => client.close());
  return client;
}

const top = (...flags: string[]) =>
  run(quorate, ["top", "--clients", `--endpoints=${cluster.member(0).endpoint}`, ...patient, ...flags]);
const usage = async (...flags: string[]): Promise<UsageSummary> => JSON.parse((await top("-w=json", ...flags)).stdout);
const linesIn = (text: string): StoredLine[] =>
  text
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line));
const written = () => files.flatMap((file) => linesIn(readFileSync(file, "utf8")));
const isWritten = (line: Partial<StoredLine>) =>
  expect.poll(written, PATIENT).toContainEqual(expect.objectContaining(line));
const deleterOf = (key: string, paths = files) =>
  expect.poll(
    async () => linesIn((await run(quorate, ["audit", "--json", "--deleted", "--key", key, ...paths])).stdout),
    PATIENT,
  );

test("the greedy one among 50 clients with one address is named, also by the doctor", async () => {
  const greedy = newClient(1);
  await Promise.all(Array.from({ length: 49 }, (_, at) => newClient(at % 2).put(`/modest/${at}`, "")));
  await greedy.put("/greedy/a", "x".repeat(1 << 20));
  await isWritten({ put: ["/greedy/a"] });
  const own = written().find(({ put }) => put?.[0] === "/greedy/a")?.address;
  let isOver = false;
  const flood = Array.from({ length: 16 }, async () => {
    while (!isOver) await greedy.range({ key: "/greedy/a" }, PATIENT.timeout);
  });
  try {
    await expect
      .poll(async () => (await doctor(cluster.endpoints)).problems.map(({ title }) => title).join(), PATIENT)
      .toContain(`The client ${own} causes`);
    const { stdout } = await top();
    expect(/^ *(\S+:\d+) .* (m\d) +(\w+ .*)$/m.exec(stdout)?.slice(1)).toEqual([own, "m2", "Range /greedy/"]);
    expect(stdout).toMatch(/^PREFIX.*\n\/greedy\/ /m);
    expect(stdout).toContain("The clients of m3 are missing: it runs etcd");
  } finally {
    isOver = true;
    await Promise.all(flood);
  }
});

test("watches and leases are counted while they last", async () => {
  const client = newClient(1);
  const watch = startWatch(client, { key: "/watched/a", startRevision: 1 });
  const { ID } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 600 });
  // A report may cover only five seconds, and the command can take longer on a busy machine.
  await vi.waitFor(async () => {
    const before = watch.events.length;
    await cluster.client().put("/watched/a", "x".repeat(50_000), { lease: ID });
    await watch.until(() => watch.events.length > before);
    const { clients, prefixes } = await usage("--sort=watches");
    for (const line of [clients.find(({ member }) => member !== ""), prefixes[0]]) {
      expect(line).toMatchObject({ watches: 1, leases: 1 });
      expect(line?.sentBytes).toBeGreaterThan(2_000);
    }
  }, PATIENT);
  watch.close();
  await client.unary(rpcs.LeaseLeaseRevoke, { ID });
  expect((await usage()).total).toMatchObject({ watches: 0, leases: 0 });
});

test("each way to delete a key is traced to its client", async () => {
  const client = newClient(1);
  const grant = async (TTL: number) => (await client.unary(rpcs.LeaseLeaseGrant, { TTL })).ID;
  await client.put("expired", "", { lease: await grant(2) });
  const lease = await grant(600);
  await client.put("revoked", "", { lease });
  for (const key of ["p/1", "p/2", "txn", "json", "etcd"]) await client.put(key, "");
  const { header } = await client.unary(rpcs.KVDeleteRange, { key: "p/", rangeEnd: "p0" });
  const value = DeleteRangeRequest.create({ key: "txn" });
  await client.unary(rpcs.KVTxn, { success: [{ request: { kind: "requestDeleteRange", value } }] });
  await client.unary(rpcs.LeaseLeaseRevoke, { ID: lease });
  const body = JSON.stringify({ key: btoa("json") });
  await fetch(`http://${cluster.member(0).endpoint}/v3/kv/deleterange`, { method: "POST", body });
  await newClient(2).unary(rpcs.KVDeleteRange, { key: "etcd" });

  await deleterOf("p/2").toMatchObject([
    { address, member: "m2", deleted: ["p/1", "p/2"], revision: header?.revision },
  ]);
  await deleterOf("txn").toMatchObject([{ address, operation: "Txn" }]);
  await deleterOf("revoked").toMatchObject([{ address, operation: "LeaseRevoke" }]);
  await deleterOf("revoked", files.slice(0, 1)).toMatchObject([{ via: "m2", operation: "LeaseEnd" }]);
  await deleterOf("json").toMatchObject([{ address, member: "m1" }]);
  await deleterOf("etcd").toMatchObject([{ via: "m3", operation: "DeleteRange" }]);
  await deleterOf("expired").toMatchObject([{ operation: "LeaseExpire", lease: expect.any(String) }]);
});

test("a deletion that is applied after its client has given up is traced too", async () => {
  const client = newClient(0);
  await letFirstLead();
  await client.put("late", "");
  const paused = cluster.member(1);
  await cluster.member(2).kill();
  paused.signal("SIGSTOP");
  try {
    await expect(client.unary(rpcs.KVDeleteRange, { key: "late" }, { timeoutMs: 3_000 })).rejects.toThrow();
    await isWritten({ outcome: "unknown", keys: ["late"] });
  } finally {
    paused.signal("SIGCONT");
  }
  await deleterOf("late").toMatchObject([{ address, outcome: "ok" }]);
  expect((await usage()).missing).toEqual([{ member: "m3", reason: expect.stringContaining("ECONNREFUSED") }]);
});

test("with users, only root sees the clients, denials are recorded, and secrets are not", async () => {
  const [root, ann] = [newClient(0), newClient(0)];
  const [name, user] = ["ann\x1b[2J", "ann\\x1b[2J"];
  for (const each of ["root", name]) await root.unary(rpcs.AuthUserAdd, { name: each, password: "secret" });
  await root.unary(rpcs.AuthUserGrantRole, { user: "root", role: "root" });
  await root.unary(rpcs.AuthAuthEnable, {});
  await expect(ann.login("secret", "secret")).rejects.toThrow();
  await expect(ann.login("root", "secret?")).rejects.toThrow();
  const tokens = [await root.login("root", "secret"), await ann.login(name, "secret")];
  await root.put("k", "secret");
  await root.unary(rpcs.KVDeleteRange, { key: "k", prevKv: true });
  await root.stream(rpcs.MaintenanceSnapshot, {}).toArray();
  await expect(ann.stream(rpcs.MaintenanceSnapshot, {}).toArray()).rejects.toThrow("denied");
  await expect(ann.put("k", "secret")).rejects.toThrow("denied");
  await expect(ann.get("k")).rejects.toThrow("denied");
  const watch = startWatch(ann, { key: "k" });
  await watch.until(() => watch.responses.length > 0);
  watch.close();

  expect((await top("--user=root:secret", "--limit=100")).stdout).toContain(`${user} at 127.0.0.1:`);
  expect(await top(`--user=${name}:secret`)).toMatchObject({
    code: 1,
    stdout: "",
    stderr: expect.stringContaining("role root"),
  });
  expect(await top()).toMatchObject({ code: 1, stdout: "" });
  await root.unary(rpcs.AuthUserChangePassword, { name: "root", password: "secret!" });

  for (const operation of ["Put", "Range", "Watch"])
    await isWritten({ user, address, operation, outcome: "denied", keys: ["k"] });
  await isWritten({ user, operation: "Snapshot", outcome: "denied" });
  await isWritten({ user: "root", operation: "Snapshot", outcome: "ok" });
  await isWritten({ user: "root", operation: "Authenticate", outcome: "denied" });
  await isWritten({ user: "root", via: "m1", deleted: ["k"] });
  await isWritten({ operation: "UserGrantRole", details: { user: "root", role: "root" } });
  await isWritten({ user: "root", operation: "UserChangePassword", outcome: "ok" });
  const text = JSON.stringify(written());
  for (const secret of ["secret", btoa("secret"), btoa("$2a"), btoa("$2b"), ...tokens])
    expect(text).not.toContain(secret);
  expect(written().filter(({ operation, outcome }) => operation === "Range" && outcome === "ok")).toEqual([]);
});

test("wrong flags of top are named", async () => {
  expect((await top("--sort=size")).stderr).toContain("--sort must be one of load, requests");
  expect((await top("--clients=false", "--limit=3")).stderr).toContain("need --clients");
});

test("a file that hangs blocks no write, and its dropped lines are counted", async () => {
  const pipe = join(cluster.directory, "pipe");
  expect((await run("mkfifo", [pipe])).code).toBe(0);
  const fd = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
  const single = await startCluster(1, [`--audit-log=${pipe}`]);
  onTestFinished(() => single.destroy());
  const success = Array.from({ length: 128 }, (_, at) => ({
    request: { kind: "requestPut" as const, value: PutRequest.create({ key: String(at).padEnd(1_000) }) },
  }));
  for (let i = 0; i < 50; i++) await single.client().unary(rpcs.KVTxn, { success });
  const dropped = sumOf(await metricsOf(single.member(0)), "quorate_audit_dropped_lines_total");
  expect(dropped).toBeGreaterThan(0);
  let text = "";
  const reader = new Socket({ fd }).on("data", (chunk) => (text += chunk));
  onTestFinished(() => void reader.destroy());
  await until(
    "all lines are read or counted",
    () => linesIn(text).reduce((sum, { lines = 1 }) => sum + lines, 0) === 50,
  );
  expect(linesIn(text).filter(({ put }) => put)).toHaveLength(50 - dropped);
});
