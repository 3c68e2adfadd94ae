import { createHash, createPublicKey, generateKeyPairSync, type KeyObject } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { authority, type Crafted, craft, der, extension, places, revocationList, sequence, uses } from "./crafted.ts";

/** Creates X.509 certificates (RFC 5280) for tests. Node can create keys and signatures, but no certificates. */
export interface Certificate {
  readonly name: string;
  readonly cert: string;
  readonly key: string;
}

export interface Authority extends Certificate {
  /**
   * Signs a certificate with a new key. It is for 127.0.0.1, ::1 and localhost, unless `places` says otherwise.
   * Members need the use "both", because they are also clients of each other.
   */
  issue(
    name: string,
    use: "serverAuth" | "clientAuth" | "both",
    days?: number | readonly [from: number, to: number],
    places?: Places,
  ): Certificate;
  /** Signs the certificate of an authority below this one. */
  createIntermediate(name: string): Authority;
  /** Returns a revocation list with these certificates, in PEM. */
  revoke(...certificates: readonly Certificate[]): string;
}

export interface Places {
  readonly names: readonly string[];
  /** IPv4 addresses. */
  readonly addresses: readonly string[];
}

const exported = ({ name, cert, key }: Crafted): Certificate => ({
  name,
  cert,
  key: key.export({ type: "pkcs8", format: "pem" }).toString(),
});

const LOCAL: Places = { names: ["localhost"], addresses: ["127.0.0.1", "::1"] };
const USES = { serverAuth: uses("server"), clientAuth: uses("client"), both: uses("server", "client") };

/** The key identifiers tell authorities with the same name apart. */
const keyIdOf = (key: KeyObject): Buffer =>
  createHash("sha1")
    .update(createPublicKey(key).export({ type: "spki", format: "der" }))
    .digest();
const signedBy = (key: KeyObject): Buffer => extension("551d23", sequence(der(0x80, keyIdOf(key))));
/** The key usages keyCertSign and cRLSign. */
const SIGNS = extension("551d0f", der(0x03, [1, 0x06]), true);

export function createAuthority(name = "test authority", issuer?: Crafted): Authority {
  const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
  const keyId = extension("551d0e", der(0x04, keyIdOf(key)));
  const self = craft({ name, key, extensions: [authority(), SIGNS, keyId, signedBy(issuer?.key ?? key)] }, issuer);
  return {
    ...exported(self),
    issue(subject, use, days = 30, { names, addresses } = LOCAL) {
      const all = [...names, ...addresses];
      // An empty extension is not valid.
      const extensions = [...(all.length > 0 ? [places(...all)] : []), USES[use], signedBy(key)];
      return exported(craft({ name: subject, extensions, days: typeof days === "number" ? [-2, days] : days }, self));
    },
    createIntermediate: (below) => createAuthority(below, self),
    revoke: (...certificates) =>
      revocationList(
        self,
        certificates.map(({ cert }) => cert),
      ),
  };
}

/** Certificate files in a temporary directory. */
export class CertificateFiles {
  readonly directory = mkdtempSync(join(tmpdir(), "quorate-tls-"));

  /** Writes NAME.crt and NAME.key. */
  write(name: string, { cert, key }: Certificate): { readonly cert: string; readonly key: string } {
    return { cert: this.text(`${name}.crt`, cert), key: this.text(`${name}.key`, key) };
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }

  text(file: string, content: string): string {
    const path = join(this.directory, file);
    writeFileSync(path, content, { mode: 0o600 });
    return path;
  }
}
