/** The audit log has the denials of all methods and transports, and all membership changes. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { rpcs } from "../../../proto/generated/services.ts";
import type { AuditLine } from "../../../src/platform/logging/audit-line.ts";
import { createAuthority } from "../../support/certificates.ts";
import { type Cluster, createCluster, MemberProcess, quorate, startAll } from "../../support/cluster.ts";
import { METHOD_NAMES, outcomeOf } from "../../support/every-method.ts";
import { NOT_STRICT } from "../../support/reconfigure.ts";
import { deleteOp, enableAuth, memberIdOf, PATIENCE, putOp } from "../../support/requests.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";

const address = expect.stringMatching(/^127\.0\.0\.1:\d+$/);
const linesOf = ({ dataDir }: MemberProcess): AuditLine[] =>
  readFileSync(`${dataDir}.audit`, "utf8")
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line));
const isWritten = (member: MemberProcess, line: Partial<AuditLine>) =>
  expect.poll(() => linesOf(member)).toContainEqual(expect.objectContaining(line));

function audited(cluster: Cluster): Cluster {
  onTestFinished(() => cluster.destroy());
  for (const member of cluster.members) {
    cluster.replace(member, member.variant([`--audit-log=${member.dataDir}.audit`, "--bcrypt-cost=4"]));
  }
  return cluster;
}

test("each denial is recorded once, and a stop loses no count", async () => {
  const cluster = await startAll(
    audited(await createCluster(1, ["--host-whitelist=127.0.0.1", "--cors=http://a.invalid"])),
  );
  const [member, client] = [cluster.member(0), cluster.client()];
  await expect(client.unary(rpcs.AuthUserAdd, { password: "x" })).rejects.toThrow("user name is empty");
  await enableAuth(client, "secret", ["ann"]);
  const denied: string[] = [];
  for (const setUser of [
    () => client.logout(),
    () => client.useToken("expired.1"),
    () => client.login("ann", "secret"),
  ]) {
    await setUser();
    for (const name of METHOD_NAMES) {
      const outcome = await outcomeOf(client, name);
      if (/is empty|invalid auth|denied|authentication failed/.test(outcome)) denied.push(rpcs[name].method);
    }
  }
  expect(denied.length).toBeGreaterThan(2 * METHOD_NAMES.length);
  for (let i = 0; i < 20; i++) {
    await fetch(`http://${member.endpoint}/v3/kv/range`, { method: "POST", body: '{"key":"YQ=="}' });
    denied.push("Range");
  }
  await fetch(`${member.peerUrl}/members/promote/1`, { method: "POST" });
  await once(
    get(`http://${member.endpoint}/version`, { headers: { host: "b.invalid" } }, (answer) => answer.resume()),
    "close",
  );
  await once(new WebSocket(`ws://${member.endpoint}/v3/watch`, { origin: "http://b.invalid" }), "error");
  await member.kill("SIGTERM");

  const lines = linesOf(member).filter(({ outcome }) => outcome === "denied");
  expect(lines.flatMap(({ operation, repeats = 1 }) => Array(repeats).fill(operation)).sort()).toEqual(
    [...denied, "MemberPromote", "HTTP", "HTTP"].sort(),
  );
  await isWritten(member, { operation: "UserAdd", outcome: "failed" });
  await isWritten(member, { operation: "Range", keys: ["a"], repeats: 19 });
  for (const operation of ["Put", "Range", "Watch"]) {
    await isWritten(member, { user: "ann", address, operation, outcome: "denied", keys: ["k"] });
  }
});

test("refused certificates are recorded, and so is one whose user does not exist", async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.files.remove());
  const cluster = await startAll(audited(await createSecureCluster(certificates, [quorate])));
  const member = cluster.member(0);
  const post = (port: number, shown = {}) =>
    request(`https://127.0.0.1:${port}/v3/kv/range`, {
      method: "POST",
      ca: certificates.authority.cert,
      ...shown,
    }).end();
  await once(post(member.clientPort), "error");
  await once(post(member.peerPort, createAuthority("other").issue("eve", "both")), "error");
  await enableAuth(cluster.client());
  await once(
    post(member.clientPort, certificates.client).on("response", (answer) => answer.resume()),
    "close",
  );
  for (const name of ["MaintenanceSnapshot", "AuthRoleAdd"] as const) {
    expect(await outcomeOf(cluster.client(), name)).toContain("user name not found");
  }
  for (const operation of ["ClientTLS", "PeerTLS"]) await isWritten(member, { operation, address, outcome: "denied" });
  for (const operation of ["HTTP", "Snapshot", "RoleAdd"])
    await isWritten(member, { operation, user: "client", outcome: "denied" });
});

test("a joiner is recorded with a wrong token and with the right one, and both members record an entry with slices", async () => {
  const cluster = audited(
    await createCluster(2, ({ name }, [initialMember], folder) => {
      writeFileSync(join(folder, `${name}.token`), name.repeat(16));
      return [`--join=http://127.0.0.1:${initialMember?.peer}`, `--join-token-file=${join(folder, `${name}.token`)}`];
    }),
  );
  for (const member of cluster.members) {
    const { name, dataDir, clientPort, peerPort } = member;
    const flags = member.flags.filter((flag) => !flag.startsWith("--initial-cluster"));
    cluster.replace(member, new MemberProcess(name, dataDir, clientPort, peerPort, [...flags, NOT_STRICT]));
  }
  const [first, second, client] = [cluster.member(0), cluster.member(1), cluster.client()];
  second.start();
  await cluster.start([first]);
  await first.logged("refused a request to join");
  await isWritten(first, { operation: "Join", address, outcome: "denied" });
  writeFileSync(`${second.dataDir}.token`, first.name.repeat(16));
  await cluster.restart([second]);
  const ID = await memberIdOf(cluster.client(second));

  const keyAt = (at: number): string => String(10_000 + at).padEnd(100, "x");
  for (let at = 0; at < 4_096; at += 128) {
    await client.unary(rpcs.KVTxn, { success: Array.from({ length: 128 }, (_, i) => putOp(keyAt(at + i))) }, PATIENCE);
  }
  await client.unary(rpcs.KVTxn, { success: [deleteOp("1", "2"), putOp("after")] }, PATIENCE);
  await client.unary(rpcs.KVDeleteRange, { key: "after" }, PATIENCE);
  for (const member of cluster.members) {
    await isWritten(member, { deleted: ["after"] });
    expect(linesOf(member).find(({ deleted }) => deleted)).toMatchObject({
      put: ["after"],
      deleted: Array.from({ length: 2_546 }, (_, at) => keyAt(at)),
      moreDeleted: { count: 1_550, first: keyAt(2_546), last: keyAt(4_095) },
    });
  }

  await client.unary(rpcs.ClusterMemberUpdate, { ID, peerURLs: [second.peerUrl] }, PATIENCE);
  await client.unary(rpcs.ClusterMemberRemove, { ID }, PATIENCE);
  await first.kill("SIGTERM");
  const details = { ID: ID.toString(16), name: "m2", peerURLs: [second.peerUrl] };
  expect(linesOf(first).filter(({ operation }) => operation.startsWith("Member"))).toMatchObject([
    { operation: "MemberAdd", outcome: "ok", details: { ...details, isLearner: true } },
    { operation: "MemberPromote", via: "m2", details },
    { operation: "MemberUpdate", address, details },
    { operation: "MemberRemove", address, details: { ID: details.ID } },
  ]);
});
