import { expect, onTestFinished, test } from "vitest";
import { connect, type TlsOptions } from "../../src/client/exports.ts";
import { testCluster } from "../../src/embed/test-cluster.ts";
import { createAuthority } from "../support/certificates.ts";
import { createSecured } from "../support/secured.ts";

test("a client shows its certificate, and checks that of the member", async () => {
  const { authority, client, paths, files } = createSecured();
  onTestFinished(() => files.remove());
  const { certFile, keyFile, trustedCaFile } = paths;
  await using cluster = await testCluster({ flags: { certFile, keyFile, trustedCaFile, clientCertAuth: true } });
  const ask = async (tls: TlsOptions, timeoutMs = 2_000): Promise<number> => {
    await using db = cluster.connect({ tls, timeoutMs });
    return (await db.put("a", "1")).revision;
  };
  const { cert, key } = client;
  expect(await ask({ ca: authority.cert, cert, key }, 60_000)).toBeGreaterThan(1);
  expect(
    await ask({ cert: Buffer.from(cert), key: Buffer.from(key), insecureSkipVerify: true }, 60_000),
  ).toBeGreaterThan(1);
  expect(() => connect({ endpoints: "http://127.0.0.1:1", tls: {} })).toThrow("does not use TLS");
  // On a busy machine, the timeout may come before the handshake fails.
  await expect.poll(() => ask({ cert, key }).catch(String)).toMatch(/no member can be reached: https:.*certificate/);
  await expect(ask({ ca: createAuthority().cert, cert, key })).rejects.toThrow(/no member can be reached/);
  await expect(ask({ ca: authority.cert })).rejects.toThrow(/no member can be reached/);
});
