import { X509Certificate } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createMissingCertificate } from "../../../src/platform/tls/self-signed.ts";
import type { TlsConfig } from "../../../src/platform/tls/tls-config.ts";
import { recordingLogger } from "../../server/client-port/rpc/harness.ts";
import { createAuthority } from "../../support/certificates.ts";
import { tlsConfigOf } from "../../support/secured.ts";

const YEAR_MS = 365 * 86_400_000;

describe("a certificate that the member creates for itself", () => {
  let directory: string;
  let certFile: string;
  let keyFile: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "quorate-self-signed-"));
    certFile = join(directory, "data", "fixtures", "client", "cert.pem");
    keyFile = join(directory, "data", "fixtures", "client", "key.pem");
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  const configFor = (hosts: readonly string[], years = 1): TlsConfig => ({
    ...tlsConfigOf({ certFile, keyFile, trustedCaFile: "" }),
    selfSigned: { hosts, years },
  });
  /** Returns the lines that were logged. */
  const create = async (config = configFor(["127.0.0.1"])): Promise<readonly string[]> => {
    const logger = recordingLogger();
    await createMissingCertificate(config, logger);
    return logger.lines.map(({ msg }) => msg);
  };

  test("has the content and the modes of etcd's", async () => {
    const lines = await create(configFor(["127.0.0.1", "::1", "localhost"], 40));
    expect(lines).toEqual(["automatically generate certificates", "created cert file"]);
    const certificate = new X509Certificate(readFileSync(certFile));
    expect(certificate.subject).toBe("O=etcd");
    expect(certificate.issuer).toBe("O=etcd");
    expect(certificate.subjectAltName).toBe("IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1, DNS:localhost");
    expect(certificate.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1"]);
    expect(certificate.ca).toBe(false);
    expect(certificate.publicKey.asymmetricKeyDetails).toEqual({ namedCurve: "secp521r1" });
    expect(certificate.verify(certificate.publicKey)).toBe(true);
    const validMs = Date.parse(certificate.validTo) - Date.parse(certificate.validFrom);
    expect(Math.abs(validMs - 40 * YEAR_MS)).toBeLessThanOrEqual(1_000);
    expect(readFileSync(keyFile, "utf8")).toMatch(/^-----BEGIN EC PRIVATE KEY-----\n/);
    expect([certFile, keyFile, join(directory, "data")].map((path) => statSync(path).mode & 0o777)).toEqual([
      0o644, 0o600, 0o700,
    ]);
  });

  test.each([
    ["::", "IP Address:0:0:0:0:0:0:0:0"],
    ["fe80::", "IP Address:FE80:0:0:0:0:0:0:0"],
    ["2001:db8::a:1", "IP Address:2001:DB8:0:0:0:0:A:1"],
    ["1:2:3:4:5:6:7:8", "IP Address:1:2:3:4:5:6:7:8"],
    ["::ffff:10.0.0.1", "IP Address:0:0:0:0:0:FFFF:A00:1"],
    ["0.0.0.0", "IP Address:0.0.0.0"],
    [`${"a".repeat(60)}.`.repeat(4), `DNS:${`${"a".repeat(60)}.`.repeat(4)}`],
  ])("names the host %s", async (host, expected) => {
    await create(configFor([host]));
    expect(new X509Certificate(readFileSync(certFile)).subjectAltName).toBe(expected);
  });

  test.each([1, 1_000])("is valid for %i years", async (years) => {
    await create(configFor(["localhost"], years));
    const { validFrom, validTo } = new X509Certificate(readFileSync(certFile));
    expect(Date.parse(validTo) - Date.parse(validFrom)).toBe(years * YEAR_MS);
  });

  test("has the extensions that an X.509 library encodes for the same content", async () => {
    await import("reflect-metadata");
    const x509 = await import("@peculiar/x509");
    await create(configFor(["127.0.0.1", "localhost"]));
    const expected = [
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyEncipherment, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.SubjectAlternativeNameExtension([
        { type: "ip", value: "127.0.0.1" },
        { type: "dns", value: "localhost" },
      ]),
    ];
    const { extensions } = new x509.X509Certificate(readFileSync(certFile, "utf8"));
    expect(extensions.map((one) => one.toString("hex"))).toEqual(expected.map((one) => one.toString("hex")));
  });

  test("stays the same while both files exist", async () => {
    await create();
    const before = readFileSync(certFile, "utf8");
    expect(await create(configFor(["127.0.0.2"]))).toEqual([]);
    expect(readFileSync(certFile, "utf8")).toBe(before);
    rmSync(keyFile);
    expect(await create()).toContain("created cert file");
    expect(readFileSync(certFile, "utf8")).not.toBe(before);
    expect(await create()).toEqual([]);
  });

  test("is kept after it has expired, with a warning", async () => {
    await create();
    const { cert, key } = createAuthority().issue("expired", "serverAuth", -1);
    writeFileSync(certFile, cert);
    writeFileSync(keyFile, key);
    expect(await create()).toEqual(["the generated certificate has expired"]);
    expect(readFileSync(certFile, "utf8")).toBe(cert);
  });

  test("is refused if it is damaged or does not belong to the key", async () => {
    await create();
    const advice = `remove ${join(certFile, "..")}, and the next start creates a new certificate`;
    writeFileSync(keyFile, createAuthority().key);
    await expect(create()).rejects.toThrow(`${certFile}: the key does not belong to it: ${advice}`);
    writeFileSync(certFile, "x");
    await expect(create()).rejects.toThrow(advice);
    expect(readFileSync(certFile, "utf8")).toBe("x");
  });

  test("is not created if the operator names the files", async () => {
    await create(tlsConfigOf({ certFile, keyFile, trustedCaFile: "" }));
    expect(existsSync(certFile)).toBe(false);
  });
});
