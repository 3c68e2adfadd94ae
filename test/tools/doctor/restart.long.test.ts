/** Members that run well, and would not after a restart. */
import { generateKeyPairSync } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { createCluster, quorate } from "../../support/cluster.ts";
import { metricsOf } from "../../support/metrics.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";
import { doctor, finds, kindsOf, setFlags, start } from "./visit.ts";

test.concurrent("the doctor reports peer certificates that only open connections outlive", async (context) => {
  const certificates = new Certificates();
  const { files, authority, path } = certificates;
  context.onTestFinished(() => files.remove());
  const { cert, key } = files.write("peer", authority.issue("peer", "both"));
  const flags = [`--peer-cert-file=${cert}`, `--peer-key-file=${key}`];
  const { endpoints } = await start(
    context,
    await createSecureCluster(certificates, [quorate, quorate, quorate], flags),
  );
  const access = [`--cacert=${path("ca.crt")}`, `--cert=${path("client.crt")}`, `--key=${path("client.key")}`];
  expect(kindsOf(await doctor(endpoints, ...access))).not.toContainEqual(expect.stringMatching(/^cannot/));
  files.write("peer", authority.issue("peer", "serverAuth"));
  expect((await finds("cannot-restart", endpoints, ...access)).meaning).toContain("usage clientAuth");
  files.write("peer", authority.issue("peer", "both", 30, { names: ["other.invalid"], addresses: [] }));
  expect((await finds("cannot-reconnect", endpoints, ...access)).meaning).toMatch(/From m1 to m2.*does not match/);
});

test.concurrent("a member reports each file that its next start would refuse", async (context) => {
  const { files, authority, path } = new Certificates();
  context.onTestFinished(() => files.remove());
  const cluster = await createCluster(2);
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  files.text("token.key", String(privateKey.export({ type: "pkcs8", format: "pem" })));
  await mkdir(path("logs"));
  const tls = { "cert-file": path("member.crt"), "key-file": path("member.key"), "trusted-ca-file": path("ca.crt") };
  const settings = (changes: object = {}): string =>
    JSON.stringify({
      ...Object.fromEntries(flags.map((flag) => /^--(.*?)=(.*)/.exec(flag)?.slice(1) ?? [])),
      "auth-token": `jwt,sign-method=ES256,priv-key=${path("token.key")}`,
      "log-outputs": ["stderr", path("logs/log")],
      "peer-transport-security": tls,
      ...changes,
    });
  const { flags } = cluster.member(1);
  // With TLS settings that no address uses, the member would not bootstrap a cluster.
  files.text("config", settings({ "peer-transport-security": {} }));
  setFlags(cluster, cluster.member(1), `--config-file=${path("config")}`);
  const member = (await start(context, cluster)).member(1);
  files.text("config", settings());
  const reasons = async () =>
    ((await metricsOf(member)).get("quorate_restart_obstacle_info") ?? []).map(({ labels }) => labels["reason"]);
  const reports = (...texts: string[]) =>
    context.expect
      .poll(reasons, { timeout: 30_000, interval: 200 })
      .toEqual(texts.map((text) => expect.stringContaining(text)));

  for (const [name, content, text] of [
    ["member.crt", authority.issue("member", "both").cert, "does not belong to the first certificate"],
    ["ca.crt", "", "holds no certificate"],
    ["token.key", "", "--auth-token"],
    ["config", "password: [secret", "--config-file is missing or invalid"],
    ["config", settings({ "data-dir": path("empty") }), "now sets data-dir"],
    ["config", settings({ "listen-peer-urls": "http://127.0.0.1:1" }), "but its peers use"],
    ["config", settings({ "force-new-cluster": true }), "--force-new-cluster"],
    ["config", settings({ "peer-transport-security": { ...tls, "crl-file": path("none") } }), "--peer-crl-file"],
  ] as const) {
    const before = await readFile(path(name));
    await writeFile(path(name), content);
    await reports(text);
    expect(String(await reasons())).not.toContain("secret");
    await writeFile(path(name), before);
  }
  await reports();
  await rm(path("logs"), { recursive: true, maxRetries: 5 });
  await reports("--log-outputs");
});
