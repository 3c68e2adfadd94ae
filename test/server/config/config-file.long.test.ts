import { afterAll, expect, onTestFinished, test } from "vitest";
import { ConfigError } from "../../../src/server/config/flag-values.ts";
import { CertificateFiles, createAuthority } from "../../support/certificates.ts";
import { MemberProcess } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { directoryForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { config } from "./parse.ts";

const files = new CertificateFiles();
afterAll(() => files.remove());
const { cert, key } = files.write("member", createAuthority().issue("member", "serverAuth"));
const PAIR = `cert-file: ${cert}, key-file: ${key}`;
const TLS = "client-transport-security";
const AUTH = "client-cert-auth";

async function etcdWith(lines: string) {
  const [client = 0, peer = 0] = await freePorts(2);
  const dataDir = directoryForTest();
  const text = [
    `data-dir: ${dataDir}`,
    ...["listen", "advertise"].map((kind) => `${kind}-client-urls: https://127.0.0.1:${client}`),
    ...["listen", "initial-advertise"].map((kind) => `${kind}-peer-urls: http://127.0.0.1:${peer}`),
    `initial-cluster: default=http://127.0.0.1:${peer}`,
    `${TLS}: {${PAIR}}`,
    `${lines.replaceAll("PAIR", PAIR)}\n`,
  ].join("\n");
  const etcd = new MemberProcess("etcd", dataDir, client, peer, [`--config-file=${files.text("f", text)}`], etcdBinary);
  onTestFinished(async () => void (await etcd.kill()));
  return { etcd, read: () => config(["--config-file=f"], {}, text) };
}

test.each([
  `x: &x {${AUTH}: true}\n${TLS}: {<<: *x, PAIR}`,
  `${TLS}: {<<: {${AUTH}: true}, ${AUTH}: false, PAIR}`,
  `${TLS}: {${AUTH}: false, <<: {${AUTH}: true}, PAIR}`,
  `${TLS}: {<<: [{${AUTH}: true}, {${AUTH}: false, <<: {PAIR}}]}`,
  `${TLS}: {"<<": {${AUTH}: true}, PAIR}`,
  `${TLS}: {${AUTH}: true, PAIR}\n${TLS}: {PAIR}`,
  `${TLS}: {${AUTH}: true, PAIR}\n${AUTH}: false`,
  "Client-Transport-Security: {CLIENT-CERT-AUTH: on}\nQuota-Backend-Bytes: 8e+09",
  "<<: {quota-backend-bytes: 5_000_000}\n---",
  "quota-backend-bytes: 5000000\nquota-backend-bytes: 0x600000\nQUOTA-BACKEND-BYTES: 7000000",
  "Quota-backend-bytes: 5000000\nQUOTA-BACKEND-BYTES: 7000000\nquota-backend-bytes:",
  "quota-backend-bytes: 5000000\n...\n---\nquota-backend-bytes: [*none",
])("a file means the same as for etcd: %j", async (lines) => {
  const { etcd, read } = await etcdWith(lines);
  etcd.start();
  await etcd.logged("starting with client TLS");
  const { clientTls, quotaBytes } = read();
  expect(etcd.log).toContain(`client-cert-auth = ${clientTls?.clientCertRequired}`);
  expect(etcd.log).toContain(`"quota-backend-bytes":${quotaBytes},`);
});

test.each([`${TLS}: {${AUTH}: *none, PAIR}`, "<<: text", "x: &x {y: *x}", `${TLS}: [{PAIR}]`, "name: {a: b}"])(
  "a file is refused, as by etcd: %j",
  async (lines) => {
    const { etcd, read } = await etcdWith(lines);
    expect(await etcd.failToStart()).toContain("failed to verify flags");
    expect(read).toThrow(ConfigError);
  },
);
