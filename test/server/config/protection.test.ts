import { expect, test } from "vitest";
import { misplacedData, openGaps, refuseUnprotectedBootstrap } from "../../../src/server/config/protection.ts";
import { config } from "./parse.ts";

/** `line` has variables and flags, as in a shell. */
function gapsOf(line: string, file?: string) {
  const words = line.split(" ").filter((word) => word !== "");
  const env = Object.fromEntries(words.filter((word) => !word.startsWith("-")).map((word) => word.split("=")));
  const flags = words.filter((word) => word.startsWith("-"));
  return config([...flags, file ? "--config-file=f" : "--advertise-client-urls=http://a:1"], env, file).protectionGaps;
}

const HTTPS = "--cert-file=c --key-file=k --listen-client-urls=https://0.0.0.0:1";
const OPEN = "--listen-client-urls=http://0.0.0.0:1";
const SECTION = "client-transport-security:\n  cert-file: c\n  key-file: k\n";
const FILE = `listen-client-urls: https://0.0.0.0:1\n${SECTION}`;

test.each<[string, string, string?]>([
  ["ETCD_ROOT_PASSWORD is empty", "ETCD_ROOT_PASSWORD="],
  ["ETCD_ROOT_PASSWORD_FILE is empty", "ETCD_ROOT_PASSWORD_FILE=", FILE],
  ["--root-password-file is empty", "--root-password-file="],
  ["root-password-file in f is empty", "", "root-password-file:"],
  ["ALLOW_NONE_AUTHENTICATION is not yes", "ALLOW_NONE_AUTHENTICATION=no"],
  ["ETCD_ROOT_PASWORD is ignored", "ETCD_ROOT_PASWORD=sesame"],
  ["ECTD_ROOT_PASSWORD is ignored", "ECTD_ROOT_PASSWORD=sesame"],
  ["etcd_root_password is ignored", "etcd_root_password=sesame", FILE],
  ["QUORATE_CLIENT_CERT_AUTH is ignored", `${HTTPS} QUORATE_CLIENT_CERT_AUTH=true`],
  ["ALLOW_NONE_AUTHENTICATION is not yes", "ALLOW_NONE_AUTHENTICATON=no"],
  ["ETCD_ROOT_PASSWORD in f is ignored", "", "ETCD_ROOT_PASSWORD: sesame"],
  ["--trusted-ca-file is not in effect", "", `${FILE}client-transport-security.trusted-ca-file: ca`],
  ["a colon and a space", "", "client-transport-security: {trusted-ca-file:sesame}"],
  ["root-password in f is ignored", "", "root-password: sesame"],
  ["--client-cert-auth needs TLS", "--client-cert-auth"],
  ["--cert-file needs TLS", "--cert-file=c --key-file=k"],
  ["ETCD_PEER_TRUSTED_CA_FILE needs TLS", "ETCD_PEER_TRUSTED_CA_FILE=ca"],
  ["http://0.0.0.0:2 needs none", `${HTTPS},http://0.0.0.0:2 --trusted-ca-file=ca`],
  ["http://0.0.0.0:3 needs none", `${HTTPS} --listen-client-http-urls=http://0.0.0.0:3 --client-cert-auth`],
  ["--client-cert-auth accepts the certificates of every public CA", `${HTTPS} --client-cert-auth`],
  ["--client-crl-file keeps nobody out", `${HTTPS} --client-crl-file=l`],
  ["the archive is not encrypted", "--archive=file:///a ETCD_ARCHIVE_RECIPIENT="],
  ["--archive-read-only is not in effect", "--archive=file:///a ETCD_ARCHIVE_READONLY=true"],
  ["--client-cert-auth is ignored", "--client-cert-auth", FILE],
  ["ETCD_AUDIT_LOG is ignored", "ETCD_AUDIT_LOG=a", FILE],
  ["--peer-trusted-ca-file is not in effect", "ETCD_PEER_TRUSTED_CA_FILE=ca", `${FILE}  trusted-ca-file: ca`],
  ["client_cert_auth of client-transport-security", "", `${FILE}  client_cert_auth: yes`],
  ["--trusted-ca-file is not in effect", "", `${FILE}  trsuted-ca-file: ca`],
  ["--tls-min-version is not in effect", "", `${FILE}  tls-min-version: TLS1.3`],
  ["allowed-cn in f is ignored", "", `${FILE}  trusted-ca-file: ca\nallowed-cn: [a]`],
  ["--peer-cert-file is not in effect", "", `${FILE}peer-transport-securty: {cert-file: c}`],
  ["a later key with the same name", "", `${FILE}  client-cert-auth: true\n${SECTION}`],
  ["the merge key", "", `${FILE}  client-cert-auth: true\n  <<: {client-cert-auth: false}`],
  ["client-cert-auth in f is ignored", "", `client-cert-auth: true\n${FILE}  client-cert-auth: false`],
  ["ETCD_CFG_CLIENT_CERT_AUTH is ignored, because only Bitnami's", `${HTTPS} ETCD_CFG_CLIENT_CERT_AUTH=true`],
  ["--cert-file is not in effect", "ETCD_CFG_CERT_FILE=c"],
  ["--auto-tls is not in effect", "ETCD_CFG_CLIENT_AUTO_TLS=true"],
  ["--trusted-ca-file is not in effect", "ETCD_CFG_CA_FILE=ca", FILE],
  [
    "--peer-client-cert-auth is not in effect",
    `${HTTPS} --trusted-ca-file=ca --client-cert-auth ETCD_CFG_PEER_CLIENT_CERT_AUTH=true`,
  ],
  ["--peer-cert-file is not in effect", `${HTTPS} ETCD_CFG_PEER_CERT_FILE=c`],
  ["--host-whitelist is not in effect", "ETCD_CFG_HOST_WHITELIST=a"],
  ["--client-cert-auth is not in effect", `${HTTPS} ETCD_CLIENT_CERT_AUTH_FILE=sesame`],
  ["--trusted-ca-file is not in effect", `${HTTPS} ETCD_TRUSTED_CA_FILE_FILE=sesame`],
  ["replace it by ETCD_LISTEN_CLIENT_URLS", `${OPEN} ETCD_CFG_LISTEN_CLIENT_URLS=http://127.0.0.1:1`],
  ["replace it by ETCD_LISTEN_CLIENT_URLS", `${OPEN} ETCD_LISTEN_CLIENT_URLS_FILE=sesame`],
  ["it comes after ---", "", `${FILE}---\nclient-cert-auth: true`],
])("no cluster is bootstrapped: %s", (reason, line, file) => {
  const gaps = gapsOf(line, file);
  expect(() => refuseUnprotectedBootstrap(gaps)).toThrow(reason);
  expect(openGaps(gaps, false)).toEqual([expect.not.stringContaining("sesame")]);
});

test.each<[string, string?]>([
  ["MYSQL_ROOT_PASSWORD=p QUORATE_SERVICE_HOST=h QUORATE_PORT=1"],
  ["ETCD_START_FROM_SNAPSHOT=no ETCD_DISASTER_RECOVERY=no ETCD_INIT_SNAPSHOT_FILENAME=db"],
  ["ETCD_CFG_LOG_LEVEL=debug ETCD_CFG_CLIENT_CERT_AUTH=false ETCD_CFG_INITIAL_CLUSTER_STATE=new"],
  [`${OPEN} ETCD_CFG_LISTEN_CLIENT_URLS=http://0.0.0.0:2 --data-dir=/d ETCD_CFG_DATA_DIR=/d`],
  ["ETCD_DAEMON_USER=etcd ETCD_DISASTER_RECOVERY=yes ETCD_CFG_CERT_FILE=c ETCD_CFG_INITIAL_CLUSTER=a", FILE],
  ["ETCD_ROOT_PASSWORD= ALLOW_NONE_AUTHENTICATION=yes"],
  ["ETCD_TRUSTED_CA_FILE= ETCD_CERT_FILE= ETCD_CLIENT_CERT_AUTH=false ETCD_AUTO_TLS=false"],
  ["ETCD_CONF_FILE=c ETCD_CA_CERT_FILE=c ETCD_CORES=2 ETCD_SERVICE_HOST=h ETCD_PASSWORD=p"],
  [`${HTTPS},http://127.0.0.1:2 --trusted-ca-file=ca --listen-metrics-urls=http://0.0.0.0:3`],
  [`${HTTPS} --client-cert-auth --client-cert-allowed-hostname=app.example`],
  [`${HTTPS} --client-cert-auth SSL_CERT_FILE=ca`],
  [`${HTTPS},http://0.0.0.0:2`],
  ["--cert-file=c --key-file=k --listen-metrics-urls=https://0.0.0.0:3"],
  ["--peer-trusted-ca-file=ca --initial-advertise-peer-urls=https://proxy:1"],
  ["ETCD_CLIENT_CERT_AUTH=false ETCD_CERT_FILE=c", FILE],
  ["", `${FILE}  trusted-ca-file: ca\n  ca-file: ca`],
  ["", `x-tls: &tls {client-cert-auth: true}\n${FILE}  <<: *tls\n  allowed-cn: a`],
  ["", `${FILE}  <<: {client-cert-auth: true}\n  client-cert-auth: false`],
  ["", `${FILE}  allowed-cn: a\n  client-cert-auth: true\nclient-cert-auth: false`],
])("nothing is missing: %s %j", (line, file) => {
  expect(gapsOf(line, file)).toEqual([]);
});

test.each([
  "ETCD_ROOT_PASSWORD=sesame ETCD_ROOT_PASSWORD_FILE=",
  "ETCD_ROOT_PASSWORD_FILE=p ETCD_ROOT_PASSWORD=",
  "ETCD_DAEMON_USER=etcd ALLOW_NONE_AUTHENTICATION=no",
])("%s bootstraps a cluster, and is reported while authentication is off", (line) => {
  const gaps = gapsOf(line);
  expect(() => refuseUnprotectedBootstrap(gaps)).not.toThrow();
  expect([openGaps(gaps, false), openGaps(gaps, true)]).toEqual([[expect.stringContaining("which is off")], []]);
});

test.each([
  ["ETCD_START_FROM_SNAPSHOT asks for the data of a snapshot", "ETCD_START_FROM_SNAPSHOT=yes"],
  ["ETCD_START_FROM_SNAPSHOT asks", "ETCD_START_FROM_SNAPSHOT=true ETCD_DAEMON_USER=etcd"],
  ["ETCD_START_FROM_SNAPSHOT_FILE asks", "ETCD_START_FROM_SNAPSHOT_FILE=f"],
  ["ETCD_DISASTER_RECOVERY is ignored", "ETCD_DISASTER_RECOVERY=yes"],
])("no empty cluster is bootstrapped, and an existing one lacks nothing: %s", (reason, line) => {
  const gaps = gapsOf(line);
  expect(() => refuseUnprotectedBootstrap(gaps)).toThrow(`a new cluster would lack existing data: ${reason}`);
  expect(openGaps(gaps, false)).toEqual([]);
});

const PEER = "initial-advertise-peer-urls: http://10.0.0.1:2380\n";
const PEER_FLAG = "--initial-advertise-peer-urls=http://10.0.0.1:2380";
/** The empty keys of etcd's sample file. */
const SAMPLE = "data-dir:\nwal-dir:\ndiscovery-srv:\ninitial-cluster:\n";

test.each<[string, string, string, string?]>([
  ["data", "data_dir in f is ignored", "", "data_dir: /d"],
  ["data", "dataDir in f", "", "dataDir: /d"],
  ["data", "data-directory in f", "", "data-directory: /d"],
  ["data", "data-dir of member in f", "", "member: {data-dir: /d}"],
  ["data", "wal_dir in f", "", "wal_dir: /d"],
  ["data", "data-dir in f is ignored, because it is empty", "", `${PEER}data-dir:`],
  ["data", "data_dir in f", "", `${PEER}data_dir:`],
  ["data", "ETCD_DATADIR", "ETCD_DATADIR=/d"],
  ["data", "QUORATE_DATA_DIR", "QUORATE_DATA_DIR=/d"],
  ["data", "ETCD_DATA_DIR is ignored, because it is empty", "ETCD_DATA_DIR="],
  ["data", "--data-dir is ignored, because it is empty", "--data-dir="],
  ["data", "ETCD_DATA_DIR is ignored, because --config-file", "ETCD_DATA_DIR=/d", "name: a"],
  ["data", "--data-dir is ignored, because --config-file", "--data-dir=/d", "data-dir: /e"],
  ["data", "ETCD_CFG_DATA_DIR is ignored", "ETCD_CFG_DATA_DIR=/d ETCD_DATA_DIR=/e"],
  ["data", "data-dir in f is ignored, because it is empty", "", `${PEER}data-dir:\nwal-dir:`],
  ["data", "--data-dir has ~/quorate, but", "", "data-dir: ~/quorate"],
  ["data", "--data-dir has ~ann/quorate, but", "--data-dir=~ann/quorate"],
  ["data", "--data-dir has /app/~/quorate, but", "--data-dir=/app/~/quorate"],
  ["data", "--data-dir has $HOME/quorate, but", "ETCD_DATA_DIR=$HOME/quorate"],
  ["data", "--data-dir has $HOSTNAME.etcd, but", "", "name: $HOSTNAME"],
  ["data", "--wal-dir has /log/$(POD_NAME), but", "--wal-dir=/log/$(POD_NAME)"],
  ["members", "join in f is ignored, because it is empty", "", `${PEER}${SAMPLE}join:`],
  ["members", "discovery-srv in f is ignored, because it is empty", "", `${PEER}discovery-srv:`],
  ["members", "initial_cluster in f", "", "initial_cluster: a=http://a:1"],
  ["members", "a of intial-cluster in f", "", "intial-cluster: {a: 'http://a:1'}"],
  ["members", "ETCD_JOIN_URLS", "ETCD_JOIN_URLS=http://a:1"],
  ["members", "jion in f", "", "jion: http://a:1"],
  ["members", "initial-cluster in f is ignored, because it is empty", "", `${PEER}initial-cluster: ""`],
  ["members", "join in f is ignored, because it is empty", "", `${PEER}join: []`],
  ["members", "ETCD_INITIAL_CLUSTER is ignored, because it is empty", `${PEER_FLAG} ETCD_INITIAL_CLUSTER=`],
  ["members", "ETCD_INITAL_CLUSTER", "ETCD_INITAL_CLUSTER=a"],
  ["members", "initial_cluster_state in f", "", "initial_cluster_state: existing"],
  ["members", "--initial-cluster-state is ignored", "--initial-cluster-state=existing", "initial-cluster-state: new"],
  ["members", "--join is ignored", "--join=http://a:1", "name: a"],
  ["members", "ETCD_CFG_INITIAL_CLUSTER is ignored", "ETCD_CFG_INITIAL_CLUSTER=a"],
  ["members", "ETCD_CFG_INITIAL_CLUSTER_STATE is ignored", "ETCD_CFG_INITIAL_CLUSTER_STATE=existing"],
  ["members", "ETCD_INITIAL_CLUSTER_FILE is ignored", "ETCD_INITIAL_CLUSTER_FILE=f"],
  ["backup", "archve in f", "", "archve: s3://u:sesame@b"],
  ["backup", "archive.url in f", "", "archive.url: file:///a"],
  ["backup", "archive in f is ignored, because it is empty", "", "archive:"],
  ["backup", "ETCD_ARCHIVE is ignored, because it is empty", "ETCD_ARCHIVE="],
  ["backup", "ETCD_ARCHIVE is ignored", "ETCD_DAEMON_USER=etcd ETCD_ARCHIVE=file:///a", "name: a"],
  ["backup", "archive_retention in f", "", "archive: file:///a\narchive_retention: 900h"],
])("no cluster is bootstrapped without the %s, and an existing one reports it: %s", (subject, reason, line, file) => {
  const gaps = gapsOf(line, file);
  expect(() => refuseUnprotectedBootstrap(gaps)).toThrow(`lack the ${subject} that its settings ask for: ${reason}`);
  expect(openGaps(gaps, true)).toEqual([expect.not.stringContaining("sesame")]);
  expect(misplacedData(gaps)).toEqual(subject === "data" ? expect.stringContaining(reason) : undefined);
});

test.each<[string, string?]>([
  ["", SAMPLE],
  ["", `${PEER}${SAMPLE}`],
  ["", `${PEER}data-dir: /d\nwal-dir:\ndiscovery-srv:\ninitial-cluster:`],
  ["--data-dir=C:\\Users\\RUNNER~1\\data --wal-dir=\\\\host\\c$\\log"],
  ["--data-dir=/srv/~ann/data~"],
  ["", `${PEER}${SAMPLE}data-dir: /d\ninitial-cluster: default=http://10.0.0.1:2380`],
  ["ETCD_INITIAL_CLUSTER= ETCD_WAL_DIR= ETCD_INITIAL_CLUSTER_STATE="],
  [`${PEER_FLAG} --initial-cluster= --discovery-srv=example.test`],
  [`${PEER_FLAG} ETCD_DAEMON_USER=etcd ETCD_INITIAL_CLUSTER= ETCD_VOLUME_DIR=/v ETCD_CLUSTER_DOMAIN=d`],
  ["ETCD_DAEMON_USER=etcd ETCD_DATA_DIR=/bitnami/etcd/data", "name: a"],
  ["ETCD_PORT=tcp://a:1 ETCD_PORT_2379_TCP_ADDR=a ETCD_SERVICE_PORT_PEER=2 ETCD_DISCOVERY_PORT=tcp://a:1"],
  ["ETCD_ARCH=amd64 ETCD_REPLICAS=3 ETCD_LOG_DIR=/l ETCD_VERSION=3.6"],
  ["ETCD_DATA_DIR=/default", "data-dir: /d"],
  ["--data-dir=/d", "data-dir: /d"],
  ["", "x-common: &common {data-dir: /default}\n<<: *common\ndata-dir: /d"],
  ["", "initial_cluster_state: new\narchive_restore: false"],
])("the data, the members and the archive are as meant: %s %j", (line, file) => {
  expect(gapsOf(line, file)).toEqual([]);
});

test("the refusal of an empty list of members says how to get a cluster of one", () => {
  expect(() => refuseUnprotectedBootstrap(gapsOf("", `${PEER}initial-cluster:`))).toThrow(
    "remove the setting. Without it, a new member bootstraps a cluster of one",
  );
});

test("only a duration of etcd may lack its unit in the file", () => {
  const read = (file: string) => config(["--config-file=f"], {}, file);
  expect(() => read("scrub-interval: 3600")).toThrow('invalid value "3600" for scrub-interval in f: not a duration');
  expect(read("scrub-interval: 0").scrubIntervalMs).toBe(0);
  expect(read("corrupt-check-time: 2000000000").corruptCheckMs).toBe(2_000);
});

test("one refusal names both the data and the protection", () => {
  const gaps = gapsOf("ETCD_START_FROM_SNAPSHOT=yes ETCD_CFG_AUTO_TLS=true");
  expect(() => refuseUnprotectedBootstrap(gaps)).toThrow(
    /ETCD_START_FROM_SNAPSHOT.*lack protection.*ETCD_CFG_AUTO_TLS/,
  );
});

test("the default address of the image needs a password or consent, but only in a new cluster", () => {
  const inImage = (variables: string) => gapsOf(`${OPEN} QUORATE_LISTENS_BY_DEFAULT=true ${variables}`);
  expect(() => refuseUnprotectedBootstrap(inImage(""))).toThrow(/lack a password.*ALLOW_NONE_AUTHENTICATION=yes/);
  expect(openGaps(inImage(""), false)).toEqual([]);
  for (const variable of ["ALLOW_NONE_AUTHENTICATION=", "ALLOW_NONE_AUTHENTICATION=no", "ETCD_ROOT_PASSWORD="])
    expect(() => refuseUnprotectedBootstrap(inImage(variable))).toThrow("ALLOW_NONE_AUTHENTICATION=yes");
  for (const variable of ["ALLOW_NONE_AUTHENTICATION=yes", "ETCD_ROOT_PASSWORD=p", "ETCD_ROOT_PASSWORD_FILE=f"])
    expect(() => refuseUnprotectedBootstrap(inImage(variable))).not.toThrow();
});
