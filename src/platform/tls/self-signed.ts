import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { mkdir, rename, writeFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { Logger } from "../logging/log.ts";
import { wallClock } from "../node-env.ts";
import { selfSignedCertificate } from "./self-signed-certificate.ts";
import type { TlsConfig } from "./tls-config.ts";

const DAY_MS = 86_400_000;

/**
 * Creates the certificate of --auto-tls and its key if one of the two files is missing. Like etcd, never replaces
 * existing files: clients may trust this certificate.
 */
export async function createMissingCertificate({ selfSigned, files }: TlsConfig, logger: Logger): Promise<void> {
  if (selfSigned === undefined || files.cert === undefined || files.key === undefined) return;
  const [certPath, keyPath] = [resolve(files.cert.path), resolve(files.key.path)];
  if (existsSync(certPath) && existsSync(keyPath)) return checkExisting(certPath, keyPath, logger);
  const notBefore = new Date(wallClock());
  const notAfter = new Date(notBefore.getTime() + selfSigned.years * 365 * DAY_MS);
  logger.warn({ "certificate-validity-bound-not-after": notAfter }, "automatically generate certificates");
  const { key, cert } = await selfSignedCertificate(selfSigned.hosts, notBefore, notAfter);
  await mkdir(dirname(certPath), { recursive: true, mode: 0o700 });
  await replaceFile(keyPath, key, 0o600);
  await replaceFile(certPath, cert, 0o644);
  logger.info({ path: certPath }, "created cert file");
}

function checkExisting(certPath: string, keyPath: string, logger: Logger): void {
  const advice = `remove ${dirname(certPath)}, and the next start creates a new certificate`;
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(readFileSync(certPath));
    if (!certificate.checkPrivateKey(createPrivateKey(readFileSync(keyPath)))) {
      throw new Error("the key does not belong to it");
    }
  } catch (thrown) {
    const reason = thrown instanceof Error ? thrown.message : thrown;
    throw new Error(`cannot use the generated certificate ${certPath}: ${reason}: ${advice}`);
  }
  const { validTo } = certificate;
  if (Date.parse(validTo) > wallClock()) return;
  logger.warn({ path: certPath, "not-after": validTo, advice }, "the generated certificate has expired");
}

/** After a crash, the file is either whole or missing. */
async function replaceFile(path: string, content: string, mode: number): Promise<void> {
  const unfinished = `${path}.tmp`;
  await writeFile(unfinished, content, { mode, flush: true });
  await rename(unfinished, path);
}
