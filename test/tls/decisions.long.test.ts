import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, afterEach, describe, expect, test } from "vitest";
import { type Certificate, CertificateFiles } from "../support/certificates.ts";
import { MemberProcess, root as project, quorate } from "../support/cluster.ts";
import { authority, craft, onlyFor, places, revocationList, uses } from "../support/crafted.ts";
import { etcdBinary } from "../support/etcdctl.ts";
import { freePorts } from "../support/ports.ts";
import { isolation } from "./isolated.ts";
import { HOSTS, KINDS, type Kind, root, shortRsa, shown, TRUSTED } from "./kinds.ts";
import { isServed, Showcase } from "./showcase.ts";

/** Quorate and a real etcd get the same certificates, and both must decide as the table in kinds.ts says. */

type Variables = Record<string, string>;
type Hosted = Certificate & Pick<Kind, "host">;
type Decisions = Record<string, boolean>;

const files = new CertificateFiles();
const isolated = isolation(files, HOSTS);
const ca = files.text("ca.crt", TRUSTED);
const own = files.write("own", shown("own", [craft({ extensions: [places("127.0.0.1")] }, root)]));
const OWN = ["", "peer-"].flatMap((side) => [`--${side}cert-file=${own.cert}`, `--${side}key-file=${own.key}`]);
const WITH_CA = [`--trusted-ca-file=${ca}`, `--peer-trusted-ca-file=${ca}`];
const UNSET = { SSL_CERT_FILE: "", SSL_CERT_DIR: "", NODE_EXTRA_CA_CERTS: "", https_proxy: "", HTTPS_PROXY: "" };

const members: MemberProcess[] = [];
const showcases: Showcase[] = [];
afterEach(async () => {
  await Promise.all(members.splice(0).map((member) => member.kill()));
  for (const showcase of showcases.splice(0)) showcase.close();
});
afterAll(() => files.remove());

async function start(binary: string, flags: string[], env: Variables, peers: string[] = []): Promise<MemberProcess> {
  const [client = 0, peer = 0] = await freePorts(2);
  const [clientUrl, peerUrl] = [client, peer].map((port) => `https://127.0.0.1:${port}`);
  const dataDir = join(files.directory, `data-${client}`);
  const all = [
    "--name=m0",
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=${[peerUrl, ...peers].map((url, i) => `m${i}=${url}`).join(",")}`,
    ...OWN,
    ...flags,
  ];
  const member = new MemberProcess("m0", dataDir, client, peer, [...isolated, binary, ...all], "unshare", {
    ...UNSET,
    ...env,
  });
  members.push(member);
  member.start();
  return member;
}

async function servedAt(port: number, certificates: readonly Certificate[], version?: "TLSv1.2"): Promise<Decisions> {
  const decisions: Decisions = {};
  for (const each of certificates) decisions[each.name] = await isServed(port, each, version);
  return decisions;
}

/** Starts a program that connects to these URLs. */
type Dialler = (urls: string[]) => Promise<MemberProcess>;

/** Opens a server for each certificate, and checks to which of them the program sends requests, and under which name. */
async function expectDialled(certificates: readonly Hosted[], dial: Dialler, wanted: Decisions): Promise<void> {
  const servers = new Map<Hosted, Showcase>();
  for (const each of certificates) servers.set(each, await Showcase.open(each));
  showcases.push(...servers.values());
  const program = await dial([...servers].map(([{ host }, { port }]) => `https://${host}:${port}`));
  // A connection can also end because the machine is busy. So a server that should be accepted waits for more attempts.
  const undecided = (): string[] =>
    [...servers].flatMap(([{ name }, server]) => {
      if (!server.isAccepted && (wanted[name] || server.ended === 0)) return [name];
      server.silence();
      return [];
    });
  await expect.poll(undecided, { timeout: 90_000 }).toEqual([]);
  await program.kill();
  for (const [{ name, host }, { serverNames }] of servers) {
    expect.soft([...serverNames], name).toEqual(wanted[name] ? [host === "127.0.0.1" ? "" : host] : []);
  }
}

function asPeers(binary: string, flags: string[], env: Variables): Dialler {
  return (urls) => start(binary, [...flags, "--election-timeout=30000"], env, urls);
}

function asClient(command: (urls: string[]) => string[], env: Variables): Dialler {
  return async (urls) => {
    const client = new MemberProcess("client", "", 0, 0, [...isolated, ...command(urls)], "unshare", {
      ...UNSET,
      ...env,
    });
    members.push(client);
    client.start();
    return client;
  };
}

const commandLine = (binary: string, flags: string[]) => (urls: string[]) => [
  binary,
  `--endpoints=${urls.join(",")}`,
  "--dial-timeout=60s",
  "--command-timeout=60s",
  ...flags,
  "endpoint",
  "health",
];

const LIBRARY = `
  import { readFileSync } from "node:fs";
  import { connect } from "${pathToFileURL(join(project, "dist", "library", "client.js"))}";
  const [ca, ...urls] = process.argv.slice(1);
  const options = { timeoutMs: 60_000, ...(ca && { tls: { ca: readFileSync(ca) } }) };
  await Promise.allSettled(urls.map((endpoints) => connect({ endpoints, ...options }).get("a")));`;
const library = (file: string) => (urls: string[]) => [
  process.execPath,
  "--input-type=module",
  "-e",
  LIBRARY,
  file,
  ...urls,
];

const expected = (role: string): Decisions =>
  Object.fromEntries(KINDS.map(({ name, accepted }) => [name, accepted === "all" || accepted.includes(role)]));

/** One authority for each place in which a system can have it. */
const PLACES = ["bundle", "single", "file", "first", "second", "nowhere"].map((name) => {
  const signer = craft({ extensions: [authority()] });
  const leaf = craft({ extensions: [places("127.0.0.1"), ...(name === "second" ? [uses("any")] : [])] }, signer);
  return { ...shown(name, [leaf]), host: "127.0.0.1", ca: signer.cert };
});
const [inBundle, inSingle, inFile, inFirst, inSecond] = PLACES.map((place) => place.ca) as [
  string,
  string,
  string,
  string,
  string,
];
files.text("system/ca-certificates.crt", inBundle);
files.text("system/single.pem", inSingle);
const [first, second] = [new CertificateFiles(), new CertificateFiles()];
first.text("a", inFirst);
second.text("b.pem", `a comment\n${inSecond}`);
afterAll(() => {
  first.remove();
  second.remove();
});
const SSL_CERT_FILE = files.text("file.pem", inFile);
const SSL_CERT_DIR = `${first.directory}:${files.directory}/missing:${second.directory}`;
const SYSTEMS: [string, Variables, string[]][] = [
  ["no variable", {}, ["bundle", "single"]],
  ["SSL_CERT_FILE and SSL_CERT_DIR", { SSL_CERT_FILE, SSL_CERT_DIR }, ["file", "first", "second"]],
];
const only = (names: string[]): Decisions => Object.fromEntries(PLACES.map(({ name }) => [name, names.includes(name)]));

describe.each([
  ["Quorate", quorate],
  ["etcd", etcdBinary],
])("a member of %s", (_, binary) => {
  test("decides about the certificates of clients, and of peers that connect to it", async () => {
    const member = await start(binary, WITH_CA, {});
    await member.ready();
    expect.soft(await servedAt(member.clientPort, KINDS)).toEqual(expected("client"));
    expect.soft(await servedAt(member.clientPort, KINDS, "TLSv1.2")).toEqual(expected("client"));
    expect.soft(await servedAt(member.peerPort, KINDS)).toEqual(expected("peer"));
  });

  test("decides about the certificates of peers that it dials, and sends their host names", async () => {
    await expectDialled(KINDS, asPeers(binary, WITH_CA, {}), expected("server"));
  });

  test("refuses a revoked CA, whatever else is presented", async () => {
    const extensions = [authority()];
    const [team, other] = [craft({ extensions }, root), craft({ extensions }, root)];
    const expired = craft({ ...team, extensions, days: [-3, -1] }, craft({ extensions }));
    const replacement = craft({ ...team, extensions }, root);
    const leaf = { extensions: [places("127.0.0.1")] };
    const certificates = Object.entries({
      revoked: [craft(leaf, team), team],
      hidden: [craft(leaf, team), expired, team],
      unused: [craft(leaf, other), other, team],
      replaced: [craft(leaf, team), expired, replacement],
    }).map(([name, chain]) => ({ ...shown(name, chain), host: "127.0.0.1" }));
    const wanted = { revoked: false, hidden: false, unused: false, replaced: true };
    // Newer versions of etcd read only DER.
    const crl = join(files.directory, "revoked.crl");
    writeFileSync(crl, revocationList(root, [team.cert]).replaceAll(/-----.*/g, ""), "base64");
    const flags = [...WITH_CA, `--client-crl-file=${crl}`, `--peer-crl-file=${crl}`];
    const member = await start(binary, flags, {});
    await member.ready();
    for (const port of [member.clientPort, member.peerPort])
      expect.soft(await servedAt(port, certificates)).toEqual(wanted);
    // etcd does not apply the list to the members that it dials.
    const dialled = binary === quorate ? wanted : { revoked: true, hidden: true, unused: true, replaced: true };
    await expectDialled(certificates, asPeers(binary, flags, {}), dialled);
  });

  test("serves with an RSA key of 1024 bits, and accepts a permitted mail address", async () => {
    const short = shown("short", [craft({ key: shortRsa, extensions: [places("127.0.0.1")] }, root)]);
    const { cert, key } = files.write("short", short);
    const flags = [`--cert-file=${cert}`, `--key-file=${key}`];
    const member = await start(binary, [...WITH_CA, ...flags], {});
    await member.ready();
    const middle = craft({ extensions: [authority(), onlyFor("a@one.lan")] }, root);
    const mail = shown("mail", [craft({ extensions: [places("a@one.lan")] }, middle), middle]);
    expect(await servedAt(member.clientPort, [short, mail])).toEqual({ short: true, mail: true });
  });

  test("matches allowed host names with wildcards", async () => {
    const allowed = ["client", "peer"].map((side) => `--${side}-cert-allowed-hostname=one.lan`);
    const member = await start(binary, [...WITH_CA, ...allowed], {});
    await member.ready();
    const wanted = {
      "one.lan": true,
      "*.lan": true,
      "*.LAN": true,
      "o*.lan": false,
      "*.one.lan": false,
      "*.*": false,
    };
    const certificates = Object.keys(wanted).map((name) =>
      shown(name, [craft({ extensions: [places("127.0.0.1", name)] }, root)]),
    );
    for (const port of [member.clientPort, member.peerPort]) expect(await servedAt(port, certificates)).toEqual(wanted);
  });

  test.each(SYSTEMS)("trusts the system without a CA file: %s", async (_, env, names) => {
    // Quorate bootstraps no cluster that trusts every public CA, so the member first gets its data.
    const first = await start(binary, [], env);
    await first.ready();
    await first.kill("SIGTERM");
    const member = first.variant(["--client-cert-auth", "--peer-client-cert-auth"]);
    members.push(member);
    member.start();
    await member.ready();
    for (const port of [member.clientPort, member.peerPort]) expect(await servedAt(port, PLACES)).toEqual(only(names));
    await expectDialled(PLACES, asPeers(binary, [], env), only(names));
  });

  test("does not trust the system with a CA file", async () => {
    const member = await start(binary, WITH_CA, { SSL_CERT_FILE });
    await member.ready();
    for (const port of [member.clientPort, member.peerPort]) expect(await servedAt(port, PLACES)).toEqual(only([]));
    await expectDialled(PLACES, asPeers(binary, WITH_CA, { SSL_CERT_FILE }), only([]));
  });
});

describe.each([
  ["the library", library(ca), library("")],
  ["the command line", commandLine(quorate, [`--cacert=${ca}`]), commandLine(quorate, [])],
  ["etcdctl", commandLine("etcdctl", [`--cacert=${ca}`]), commandLine("etcdctl", [])],
] as const)("%s", (_, withCa, withoutCa) => {
  test("decides about the certificates of servers, and sends their host names", async () => {
    await expectDialled(KINDS, asClient(withCa, {}), expected("server"));
  });

  test.each(SYSTEMS)("trusts the system without a CA file: %s", async (_, env, names) => {
    await expectDialled(PLACES, asClient(withoutCa, env), only(names));
  });
});
