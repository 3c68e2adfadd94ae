/** What an operator sees, and can still do, when most members are lost. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { CertificateFiles, createAuthority } from "../../support/certificates.ts";
import { type Cluster, createCluster, quorate } from "../../support/cluster.ts";
import { type CommandResult, run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";

const files = new CertificateFiles();
const authority = createAuthority();
const trusted = files.text("ca.crt", authority.cert);
const root = files.write("root", authority.issue("root", "both"));
const PASSWORD = "--user=root:secret";
let cluster: Cluster;

/** Runs a command at the survivor. Without `--user`, the certificate makes it root. */
function type(command: string, timeout = "3s"): Promise<CommandResult> {
  const tls = [`--cacert=${trusted}`, `--cert=${root.cert}`, `--key=${root.key}`];
  const timeouts = ["--dial-timeout=60s", `--command-timeout=${timeout}`];
  const words = command.replace("FILE", join(cluster.directory, "backup.db")).split(" ");
  return run(quorate, [...words, `--endpoints=https://${cluster.member(0).endpoint}`, ...tls, ...timeouts]);
}

beforeAll(async () => {
  const tls = [`--cert-file=${root.cert}`, `--key-file=${root.key}`, `--trusted-ca-file=${trusted}`];
  const flags = [...tls, "--client-cert-auth", "--bcrypt-cost=4"];
  cluster = await createCluster(2, ({ client }) => [...flags, `--listen-client-urls=https://127.0.0.1:${client}`]);
  for (const member of cluster.members) member.start();
  await Promise.all(cluster.members.map((member) => member.ready()));
  for (const command of ["user add root:secret", "auth enable"]) {
    expect(await type(command, "60s")).toMatchObject({ code: 0 });
  }
  await cluster.member(1).kill();
  await until("the survivor has no leader", async () => (await type("get k")).stderr.includes("no leader"));
});
afterAll(async () => {
  await cluster?.destroy();
  files.remove();
});

// The exit codes are those of etcdctl.
test.concurrent.each([
  ["put k v", 1],
  ["lease grant 60", 1],
  ["lease keep-alive --once 1", 2],
  ["endpoint health", 1],
  ["endpoint status --cluster", 1],
  [`get k --consistency=s ${PASSWORD}`, 2],
  [`watch k ${PASSWORD}`, 2],
  [`endpoint health ${PASSWORD}`, 1],
  [`endpoint status ${PASSWORD}`, 2],
  [`snapshot save FILE ${PASSWORD}`, 5],
])("`%s` says that there is no leader, with exit code %d", async (command, code) => {
  expect(await type(command, "5s")).toMatchObject({ code, stderr: expect.stringContaining("etcdserver: no leader") });
});

test.each([
  "endpoint status",
  "member list --consistency=s",
  "get k --consistency=s",
  "snapshot save FILE --consistency=s",
])("`%s` works with the certificate of root", async (command) =>
  expect(await type(command, "60s")).toMatchObject({ code: 0, stderr: "" }),
);
