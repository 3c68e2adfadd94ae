/** Members that start with the settings that others use for etcd. */
import { generateKeyPairSync } from "node:crypto";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Cluster, MemberProcess, quorate } from "../../support/cluster.ts";
import { directoryForTest, forTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { Certificates, credentialsIn } from "../../support/secure-cluster.ts";

const certificates = new Certificates();
const at = certificates.path;
afterAll(() => certificates.files.remove());

type Settings = Readonly<Record<string, string>>;

interface Place {
  readonly client: number;
  readonly peer: number;
  readonly dataDir: string;
}

/** Starts a member and lets it process a put. Returns its warnings about settings. */
async function start(settingsOf: (place: Place) => { flags?: Settings; env: Settings }): Promise<string[]> {
  const directory = directoryForTest();
  const [client, peer] = (await freePorts(2)) as [number, number];
  const dataDir = join(directory, "data");
  const { flags = {}, env } = settingsOf({ client, peer, dataDir });
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const member = new MemberProcess("node", dataDir, client, peer, words, quorate, env);
  const cluster = forTest(new Cluster([member], directory, credentialsIn(certificates.files.directory)));
  member.start();
  await cluster.ready();
  await cluster.client(member).put("k", "v");
  const lines = member.log.split("\n").filter((line) => line.includes('"level":"warn"'));
  return lines.map((line) => (JSON.parse(line) as { msg: string }).msg);
}

test("a control plane node of Talos Linux", async () => {
  const warnings = await start(({ client, peer, dataDir }) => ({
    flags: {
      "advertise-client-urls": `https://127.0.0.1:${client}`,
      "auto-tls": "false",
      "cert-file": at("member.crt"),
      "client-cert-auth": "true",
      "data-dir": dataDir,
      "experimental-compact-hash-check-enabled": "true",
      "experimental-initial-corrupt-check": "true",
      "experimental-watch-progress-notify-interval": "5s",
      "initial-advertise-peer-urls": `https://127.0.0.1:${peer}`,
      "initial-cluster": `node=https://127.0.0.1:${peer}`,
      "initial-cluster-state": "new",
      "key-file": at("member.key"),
      "listen-client-urls": `https://127.0.0.1:${client}`,
      "listen-peer-urls": `https://127.0.0.1:${peer}`,
      name: "node",
      "peer-auto-tls": "false",
      "peer-cert-file": at("member.crt"),
      "peer-client-cert-auth": "true",
      "peer-key-file": at("member.key"),
      "peer-trusted-ca-file": at("ca.crt"),
      "trusted-ca-file": at("ca.crt"),
    },
    env: {
      ETCD_CIPHER_SUITES: ["ECDSA", "RSA"]
        .flatMap((key) => ["AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305"].map((c) => [key, c]))
        .map(([key, cipher]) => `TLS_ECDHE_${key}_WITH_${cipher}`)
        .join(),
    },
  }));
  expect(warnings).toEqual([]);
});

test("a pod of the Bitnami chart", async () => {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const key = certificates.files.text("jwt-token.pem", privateKey.export({ type: "pkcs1", format: "pem" }).toString());
  // The chart's own variables, which etcd does not know either.
  const own = {
    ETCD_ON_K8S: "yes",
    ETCD_START_FROM_SNAPSHOT: "no",
    ETCD_DISASTER_RECOVERY: "no",
    ETCD_CLUSTER_DOMAIN: "etcd-headless.default.svc.cluster.local",
    ETCD_CONF_FILE: "/opt/bitnami/etcd/conf/etcd.yaml",
    ETCD_SNAPSHOT_HISTORY_LIMIT: "1",
  };
  const warnings = await start(({ client, peer, dataDir }) => ({
    env: {
      ...own,
      ETCD_NAME: "etcd-0",
      ETCD_DATA_DIR: dataDir,
      ETCD_LOG_LEVEL: "info",
      ETCD_AUTH_TOKEN: `jwt,priv-key=${key},sign-method=RS256,ttl=10m`,
      ETCD_ADVERTISE_CLIENT_URLS: `https://localhost:${client},https://etcd.default.svc.cluster.local:2379`,
      ETCD_LISTEN_CLIENT_URLS: `https://127.0.0.1:${client}`,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: `http://localhost:${peer}`,
      ETCD_LISTEN_PEER_URLS: `http://127.0.0.1:${peer}`,
      ETCD_INITIAL_CLUSTER_TOKEN: "etcd-cluster-k8s",
      ETCD_INITIAL_CLUSTER_STATE: "new",
      ETCD_INITIAL_CLUSTER: `etcd-0=http://localhost:${peer}`,
      ETCD_AUTO_TLS: "false",
      ETCD_CERT_FILE: at("member.crt"),
      ETCD_KEY_FILE: at("member.key"),
      ETCD_CLIENT_CERT_AUTH: "true",
      ETCD_TRUSTED_CA_FILE: at("ca.crt"),
      ETCD_PEER_AUTO_TLS: "false",
      ETCD_AUTO_COMPACTION_MODE: "periodic",
      ETCD_AUTO_COMPACTION_RETENTION: "10m",
    },
  }));
  expect(warnings.sort()).toEqual(
    Object.keys(own)
      .map((name) => `unrecognized environment variable ${name}`)
      .sort(),
  );
});
