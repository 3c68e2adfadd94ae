import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createServer } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import type { ConnectOptions } from "../../src/client/exports.ts";
import { testCluster } from "../../src/embed/test-cluster.ts";
import { type Certificate, CertificateFiles, createAuthority } from "../support/certificates.ts";
import { run } from "../support/etcdctl.ts";
import { freePorts } from "../support/ports.ts";
import { KINDS, TRUSTED } from "../tls/kinds.ts";

const authority = createAuthority();
const { cert, key } = authority.issue("app", "clientAuth");
const tls = { ca: authority.cert, cert, key };
const valid = authority.issue("member", "both");
const env = { DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1" };
const UNKNOWN_CA = /unknown CA/;

/** Starts a member that shows this certificate and requires one of its clients. Returns its URL. */
async function memberWith(certificate: Certificate): Promise<string> {
  const files = new CertificateFiles();
  onTestFinished(() => files.remove());
  const { cert: certFile, key: keyFile } = files.write("member", certificate);
  const trustedCaFile = files.text("ca.crt", authority.cert);
  const cluster = await testCluster({ flags: { certFile, keyFile, trustedCaFile, clientCertAuth: true } });
  onTestFinished(() => cluster.stop());
  return cluster.endpoints[0] ?? "";
}

/** Shows a certificate to one connection. Resolves to whether the client sends anything after the handshake. */
async function isTrusted({ cert, key }: Certificate, port: number): Promise<boolean> {
  const server = createServer({ cert, key, ALPNProtocols: ["h2"], ciphers: "DEFAULT:@SECLEVEL=0" });
  onTestFinished(() => void server.close());
  let hasSent = false;
  server.on("secureConnection", (secure) => {
    // A client that refuses may reset the connection.
    secure.on("error", () => secure.destroy());
    secure.on("data", () => {
      hasSent = true;
      secure.destroy();
    });
  });
  await once(server.listen(port, "127.0.0.1"), "connection");
  await once(server.close(), "close");
  return hasSent;
}

describe.each([
  ["bun", ["--no-install"]],
  ["deno", ["run", "--allow-all", "--no-lock"]],
])("the client under %s", { timeout: 180_000 }, (runtime, words) => {
  async function outcomes(...clients: ConnectOptions[]): Promise<string[]> {
    const program = join(import.meta.dirname, "runtime-program.mjs");
    const options = JSON.stringify(clients.map((each) => ({ timeoutMs: 60_000, ...each })));
    const result = await run(runtime, [...words, program, options], { env });
    expect(result).toMatchObject({ code: 0, stderr: "" });
    return result.stdout.trim().split("\n");
  }

  test("writes, reads and watches without TLS, with TLS, and with an intermediate CA", async () => {
    await using plain = await testCluster();
    const intermediate = authority.createIntermediate("intermediate");
    const below = intermediate.issue("member", "both", 30, { names: [], addresses: ["127.0.0.1"] });
    const endpoints = await memberWith(valid);
    const found = await outcomes(
      { endpoints: plain.endpoints },
      { endpoints, tls },
      { endpoints: endpoints.replace("127.0.0.1", "localhost"), tls },
      { endpoints: await memberWith({ ...below, cert: below.cert + intermediate.cert }), tls },
    );
    expect(found).toEqual(["works", "works", "works", "works"]);
  });

  // Deno assumes the name localhost for a connection to an IP address.
  const forLocalhost = authority.issue("127.0.0.1", "both", 30, { names: ["localhost"], addresses: [] });
  // Deno has one error for several faults of a certificate.
  const vague = runtime === "deno" ? /unable to verify the first certificate/ : undefined;

  test.each([
    ["a wrong CA", createAuthority("other").issue("member", "both"), UNKNOWN_CA],
    ["a wrong CA with the name of the right one", createAuthority().issue("member", "both"), UNKNOWN_CA],
    ["a wrong name", forLocalhost, /does not match|is not for/],
    ["an expired certificate", authority.issue("member", "both", [-2, -1]), vague ?? /expired/],
    ["a certificate that is only for clients", authority.issue("member", "clientAuth"), vague ?? /purpose/],
  ])("refuses %s, also after a connection without checks", async (_, certificate, reason) => {
    const endpoints = await memberWith(certificate);
    const unchecked = { endpoints, tls: { ...tls, insecureSkipVerify: true } };
    // On a busy machine, the timeout may come before the handshake fails.
    let refusal = "";
    for (const timeoutMs of [1_000, 20_000]) {
      const found = await outcomes(unchecked, { endpoints, tls, timeoutMs });
      expect(found).toEqual(["works", expect.stringContaining("no member can be reached")]);
      refusal = found[1] ?? "";
      if (reason.test(refusal)) break;
    }
    expect(refusal).toMatch(reason);
  });

  test("sends nothing to a server with any kind of certificate that it refuses under Node", async () => {
    const refused = KINDS.filter(({ accepted, host }) => host === "127.0.0.1" && !["all", "server"].includes(accepted));
    const kinds = [...refused, valid];
    const ports = await freePorts(kinds.length);
    const trusted = kinds.map(async (kind, at) => ((await isTrusted(kind, ports[at] as number)) ? kind.name : []));
    const options = JSON.stringify({ ca: TRUSTED + authority.cert, ports });
    const program = join(import.meta.dirname, "runtime-dialler.mjs");
    const child = spawn(runtime, [...words, program, options], { env: { ...process.env, ...env }, stdio: "inherit" });
    onTestFinished(() => void child.kill("SIGKILL"));
    expect((await Promise.all(trusted)).flat()).toEqual([valid.name]);
    expect(refused.length).toBeGreaterThan(50);
  });

  test("does not reuse the trust or the certificate of another client in the process", async () => {
    const endpoints = await memberWith(forLocalhost);
    const byName = endpoints.replace("127.0.0.1", "localhost");
    const timeoutMs = 5_000;
    const refused = expect.stringContaining("no member can be reached");
    const found = await outcomes(
      { endpoints: byName, tls },
      { endpoints, tls, timeoutMs },
      { endpoints: byName, tls: { ...tls, ca: createAuthority().cert }, timeoutMs },
      { endpoints: byName, tls: { ca: tls.ca }, timeoutMs },
    );
    expect(found).toEqual([
      "works",
      expect.stringMatching(/does not match|is not for/),
      expect.stringMatching(UNKNOWN_CA),
      refused,
    ]);
  });
});
