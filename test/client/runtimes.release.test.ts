import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import type { ConnectOptions } from "../../src/client/exports.ts";
import { testCluster } from "../../src/embed/test-cluster.ts";
import { type Certificate, CertificateFiles, createAuthority } from "../support/certificates.ts";
import { run } from "../support/etcdctl.ts";

const authority = createAuthority();
const { cert, key } = authority.issue("app", "clientAuth");
const tls = { ca: authority.cert, cert, key };
const valid = authority.issue("member", "both");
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

describe.each([
  ["bun", ["--no-install"]],
  ["deno", ["run", "--allow-all", "--no-lock"]],
])("the client under %s", { timeout: 180_000 }, (runtime, words) => {
  async function outcomes(...clients: ConnectOptions[]): Promise<string[]> {
    const program = join(import.meta.dirname, "runtime-program.mjs");
    const options = JSON.stringify(clients.map((each) => ({ timeoutMs: 60_000, ...each })));
    const env = { DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1" };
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

  test("does not reuse the trust or the certificate of another client in the process", async () => {
    const endpoints = await memberWith(forLocalhost);
    const byName = endpoints.replace("127.0.0.1", "localhost");
    const timeoutMs = 1_000;
    const refused = expect.stringContaining("no member can be reached");
    const found = await outcomes(
      { endpoints: byName, tls },
      { endpoints, tls, timeoutMs },
      { endpoints: byName, tls: { ...tls, ca: createAuthority().cert }, timeoutMs },
      { endpoints: byName, tls: { ca: tls.ca }, timeoutMs },
    );
    expect(found).toEqual(["works", refused, refused, refused]);
  });
});
