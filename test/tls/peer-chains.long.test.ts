import { once } from "node:events";
import { createServer } from "node:net";
import { TLSSocket } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { connectSecurely } from "../../src/platform/tls/secure-connection.ts";
import { TlsFiles } from "../../src/platform/tls/tls-files.ts";
import { TlsGate } from "../../src/platform/tls/tls-gate.ts";
import { recordingLogger } from "../server/client-port/rpc/harness.ts";
import { CertificateFiles } from "../support/certificates.ts";
import { authority, type Crafted, craft, der, extension, places, revocationList, uses } from "../support/crafted.ts";
import { FakeEnv } from "../support/fake-env.ts";
import { freePort } from "../support/ports.ts";
import { KINDS, root, shortRsa, shown, TRUSTED } from "./kinds.ts";
import { memberTlsConfig } from "./member-tls.ts";
import { isServed } from "./showcase.ts";

const CA = { extensions: [authority()] };
const LEAF = { extensions: [places("127.0.0.1")] };

async function openGate(trusted: string, revoked?: Crafted, ciphers?: string) {
  const directory = new CertificateFiles();
  const middle = craft(CA, root);
  directory.write("own", shown("own", [craft(LEAF, middle), middle]));
  directory.text("ca.crt", trusted);
  const crl = {
    flag: "peer-crl-file",
    path: directory.text("crl", revocationList(root, revoked ? [revoked.cert] : [])),
  };
  const config = memberTlsConfig(directory, "own");
  const logger = recordingLogger();
  const files = new TlsFiles(
    { ...config, files: { ...config.files, crl }, protocols: { ...config.protocols, ciphers } },
    logger,
  );
  const options = { files, handshakeTimeoutMs: 60_000, env: new FakeEnv(), logger };
  const gate = new TlsGate(options, (socket) => socket.resume().end("HTTP/1.1 200 OK\r\n\r\n"));
  const port = await freePort();
  const server = createServer((socket) => gate.accept(socket));
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close();
    directory.remove();
  });
  return { port, files, serves: (...chain: Crafted[]) => isServed(port, shown("", chain)) };
}

test("a port decides as etcd does", async () => {
  const { port } = await openGate(TRUSTED);
  for (const kind of KINDS) expect.soft(await isServed(port, kind), kind.name).toBe(/all|client/.test(kind.accepted));
});

test("with only the cipher suites of TLS 1.3, RSA-1024 works and TLS 1.2 does not", async () => {
  const { port } = await openGate(root.cert, undefined, "TLS_AES_128_GCM_SHA256");
  const short = shown("", [craft({ ...LEAF, key: shortRsa }, root)]);
  expect([await isServed(port, short), await isServed(port, short, "TLSv1.2")]).toEqual([true, false]);
});

test("a revoked CA in the CA file is refused, unless the file also has its replacement", async () => {
  const revoked = craft(CA, root);
  const leaf = craft(LEAF, revoked);
  expect(await (await openGate(revoked.cert, revoked)).serves(leaf)).toBe(false);
  expect(await (await openGate(revoked.cert + craft({ ...revoked, ...CA }, root).cert, revoked)).serves(leaf)).toBe(
    true,
  );
});

// These come last, because the limits count for the whole process.
const other = craft(CA);
test.each([
  ["one root", root.cert],
  ["cross-signed roots", craft({ ...root, ...CA }, other).cert + craft({ ...other, ...CA }, root).cert],
])("large chains leak a bounded amount of memory, and lock out no client: %s", async (_, trusted) => {
  const revoked = craft(CA, root);
  const { port, files, serves } = await openGate(trusted, revoked);
  const large = craft({ extensions: [authority(), extension("2a0304", der(0x04, Buffer.alloc(60_000)))] });
  const stranger = craft({ extensions: [uses("any")] }, large);
  for (let i = 0; i < 30; i++) expect(await serves(stranger, large)).toBe(false);

  const expired = craft({ ...revoked, ...CA, days: [-3, -1] }, root);
  const replacement = craft({ ...revoked, ...CA }, root);
  const leaf = craft(LEAF, revoked);
  expect(await serves(leaf, revoked)).toBe(false);
  expect(await serves(leaf, expired, revoked)).toBe(false);
  expect(await serves(leaf, expired, replacement)).toBe(true);
  const place = { host: "127.0.0.1", port };
  for (const verifiesServer of [true, false]) {
    const socket = connectSecurely(place, { kind: "tcp", isSecure: true, ...place }, files.current().client, {
      verifiesServer,
    });
    expect(String(await once(socket, "data"))).toContain("200 OK");
    socket.destroy();
  }

  const read = vi.spyOn(TLSSocket.prototype, "getPeerX509Certificate");
  onTestFinished(() => read.mockRestore());
  expect(await serves(stranger, large)).toBe(false);
  expect(await serves(leaf, expired, replacement)).toBe(true);
  // A version of Node that leaks the issuers does not return them a second time.
  expect(read.mock.results.filter(({ value }) => value.issuerCertificate === undefined)).toEqual([]);
});
