import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { afterAll, expect, test } from "vitest";
import { verifiedChain } from "../../src/platform/tls/chain.ts";
import { ShownCertificate } from "../../src/platform/tls/shown-certificate.ts";
import { pemCertificates, systemAuthorities } from "../../src/platform/tls/system-authorities.ts";
import { TlsContext } from "../../src/platform/tls/tls-context.ts";
import { commonNameOf, TlsGate } from "../../src/platform/tls/tls-gate.ts";
import { recordingLogger } from "../server/client-port/rpc/harness.ts";
import { CertificateFiles } from "../support/certificates.ts";
import {
  authority,
  type Crafted,
  craft,
  type Draft,
  der,
  extension,
  notFor,
  onlyFor,
  places,
  sequence,
  uses,
} from "../support/crafted.ts";
import { FakeEnv } from "../support/fake-env.ts";
import { freePort } from "../support/ports.ts";
import { createSecured } from "../support/secured.ts";
import { KINDS, root, shown, TRUSTED } from "./kinds.ts";
import { isServed } from "./showcase.ts";

const files = new CertificateFiles();
afterAll(() => files.remove());

const everyCa = new TlsContext({}, Buffer.from(TRUSTED));

function faultOf(pems: string, trusted?: string, isAcceptedByOpenSsl = false): string | undefined {
  const { authorities } = trusted === undefined ? everyCa : new TlsContext({}, Buffer.from(trusted));
  const presented = pemCertificates(pems).map((pem) => new X509Certificate(pem));
  const chain = verifiedChain(presented, {
    authorities,
    use: "clientAuth",
    now: Date.now(),
    isAcceptedByOpenSsl,
  });
  return typeof chain === "string" ? chain : undefined;
}

const below = (issuer: Crafted, ...extensions: Buffer[]): string =>
  craft({ extensions: [uses("any"), ...extensions] }, issuer).cert + issuer.cert;
const middle = (...extensions: Buffer[]): Crafted => craft({ extensions: [authority(), ...extensions] }, root);

test("without any help of OpenSSL, chains get the decisions of etcd", () => {
  for (const { name, cert, accepted } of KINDS) {
    expect(faultOf(cert) === undefined, name).toBe(accepted === "all" || accepted.includes("client"));
  }
});

test("a chain is refused if it has something that is not evaluated, or is too long", () => {
  const key = generateKeyPairSync("rsa", { modulusLength: 768 }).privateKey;
  const onlyMail = extension("551d1e", sequence(der(0xa0, sequence(der(0x81, Buffer.from("example.test"))))));
  expect(faultOf(below(middle()))).toBeUndefined();
  expect(faultOf(craft({ key, extensions: [uses("any")] }, root).cert)).toBe("CERT_REJECTED");
  expect(faultOf(below(middle(onlyMail)))).toBe("CERT_REJECTED");
  expect(faultOf(below(middle(), uses("code")))).toBe("CERT_REJECTED");
  const chain = [root];
  while (chain.length < 102) chain.unshift(craft({ extensions: [authority()] }, chain[0]));
  expect(faultOf(chain.map(({ cert }) => cert).join(""))).toBe("CERT_CHAIN_TOO_LONG");
});

test("constraints are left to OpenSSL only on the path that it has verified", () => {
  const limited = middle(onlyFor("a@one.lan"));
  const { cert } = craft({ extensions: [places("b@one.lan")] }, limited);
  const after = (changes: Partial<Draft>): string =>
    cert + craft({ ...limited, extensions: [authority()], ...changes }, root).cert + limited.cert;
  expect(faultOf(cert + limited.cert, root.cert, true)).toBeUndefined();
  expect(faultOf(after({ days: [-3, -1] }), root.cert, true)).toBeUndefined();
  expect(faultOf(after({ signature: "sha224" }), root.cert, true)).toBe("CERT_REJECTED");
});

test("name constraints also hold for wildcards, final dots and subdomains", () => {
  expect(faultOf(below(middle(notFor("one.lan")), places("*.lan")))).toBe("CERT_REJECTED");
  expect(faultOf(below(middle(notFor("one.lan")), places("one.lan.")))).toBe("CERT_REJECTED");
  expect(faultOf(below(middle(onlyFor("one.lan")), places("*.lan")))).toBe("CERT_REJECTED");
  expect(faultOf(below(middle(onlyFor(".lan")), places("lan")))).toBe("CERT_REJECTED");
  expect(faultOf(below(middle(onlyFor(".lan")), places("*.lan")))).toBeUndefined();
});

test("an authority that is commented out is not trusted", () => {
  const { cert } = craft({ extensions: [uses("any")] }, root);
  expect(faultOf(cert, root.cert)).toBeUndefined();
  expect(faultOf(cert, `\uFEFF${root.cert.replaceAll("\n", "\r\n")}`)).toBeUndefined();
  expect(faultOf(cert, `# ${root.cert}`)).toBe("UNABLE_TO_GET_ISSUER_CERT_LOCALLY");
});

test("a client with anyExtendedKeyUsage is the user that it names, and the log has the true reason of a refusal", async () => {
  const secured = createSecured();
  secured.files.text("ca.crt", root.cert);
  const logger = recordingLogger();
  const users: unknown[] = [];
  const options = { files: secured.open(logger), handshakeTimeoutMs: 60_000, env: new FakeEnv(), logger };
  const gate = new TlsGate(options, (socket) => {
    users.push(commonNameOf(socket));
    // Calls are also counted after their socket has closed.
    socket.on("close", () => users.push(commonNameOf(socket)));
    socket.resume().end("HTTP/1.1 200 OK\r\n\r\n");
  });
  const port = await freePort();
  const server = createServer((socket) => gate.accept(socket));
  await once(server.listen(port, "127.0.0.1"), "listening");
  try {
    const draft = { name: "alice", extensions: [uses("any")] };
    const stranger = craft({ extensions: [authority()] });
    expect(await isServed(port, shown("trusted", [craft(draft, root)]))).toBe(true);
    expect(await isServed(port, shown("untrusted", [craft(draft, stranger), stranger]))).toBe(false);
    await expect.poll(() => users, { timeout: 30_000 }).toEqual(["alice", "alice"]);
    await expect.poll(() => JSON.stringify(logger.lines)).toContain("refused: UNABLE_TO_GET_ISSUER_CERT_LOCALLY");
  } finally {
    server.close();
    secured.files.remove();
  }
});

test("a common name is read exactly, whatever its characters, and the last of several counts", () => {
  const read = (name: string): string => {
    const { cert } = craft({ name, key: root.key, extensions: [] }, root);
    return new ShownCertificate(new X509Certificate(cert), []).commonName;
  };
  expect(["root and ann", "root and änn", "root and "].map(read)).toEqual(["ann", "änn", ""]);
  const characters = [...Array.from({ length: 128 }, (_, code) => String.fromCharCode(code)), "é", "\u2028", " + "];
  for (const name of characters.flatMap((each) => [`ann${each}CN=root`, `${each}root${each}`])) {
    expect(read(name)).toBe(name);
  }
});

test("NODE_EXTRA_CA_CERTS adds authorities, and those of Node do not replace missing files that were named", () => {
  const missing = { SSL_CERT_FILE: `${files.directory}/missing`, SSL_CERT_DIR: `${files.directory}/missing` };
  expect(systemAuthorities(missing)).toEqual([]);
  const NODE_EXTRA_CA_CERTS = files.text("extra.pem", root.cert);
  expect(systemAuthorities({ ...missing, NODE_EXTRA_CA_CERTS })).toEqual([root.cert.trim()]);
  expect(systemAuthorities({}).length).toBeGreaterThan(0);
});
