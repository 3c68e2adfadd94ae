import { generateKeyPair } from "node:crypto";
import { promisify } from "node:util";
import { extension, type Name, signCertificate } from "./certificate-writer.ts";

const NAME: Name = ["O", "etcd"];

/** Returns a new key and its certificate as PEM. The content is that of etcd's certificates. */
export async function selfSignedCertificate(
  hosts: readonly string[],
  notBefore: Date,
  notAfter: Date,
): Promise<{ readonly key: string; readonly cert: string }> {
  const { publicKey, privateKey } = await promisify(generateKeyPair)("ec", { namedCurve: "P-521" });
  const extensions = [
    extension.keyUsage("signatureAndEncipherment"),
    extension.purposes("serverAuth"),
    extension.noAuthority,
    extension.hosts(hosts),
  ];
  const content = { subject: NAME, issuer: NAME, publicKey, notBefore, notAfter, extensions };
  return {
    key: privateKey.export({ type: "sec1", format: "pem" }).toString(),
    cert: signCertificate(content, privateKey, "sha512").toString(),
  };
}
