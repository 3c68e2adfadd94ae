import { createPublicKey, generateKeyPairSync, type KeyObject, type X509Certificate } from "node:crypto";
import { extension, keyIdOf, type Name, signCertificate } from "../../../../platform/tls/certificate-writer.ts";
import { type Folder, PUBLIC, SECRET } from "./folder.ts";
import { AUTHORITY_DAYS, type Holder } from "./request.ts";

const DAY_MS = 86_400_000;
/** A machine whose clock is behind by this much still accepts a new certificate. */
const BACKDATED_MS = 3_600_000;
const FILES = { member: "ca", client: "client-ca" };
const START_ANEW = "or create new CAs in another --dir";

/** Creates the key if the file is missing. */
export function keyIn(folder: Folder, file: string): KeyObject {
  if (folder.has(file)) return folder.key(file);
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  folder.add(file, privateKey.export({ type: "pkcs8", format: "pem" }).toString(), SECRET);
  return privateKey;
}

export const retiredKeyFile = (stem: string, publicKey: KeyObject): string =>
  `old-${stem}-${keyIdOf(publicKey).slice(0, 8)}.key`;

/** An interrupted rotation may leave a fresh key behind. A copy of a used key would defeat the next rotation. */
function refuseUsedKey(folder: Folder, file: string): void {
  if (!folder.has(file)) return;
  const key = folder.key(file);
  const isUsed = Object.values(FILES).some(
    (stem) =>
      folder.certificate(`${stem}.crt`).checkPrivateKey(key) || folder.has(retiredKeyFile(stem, createPublicKey(key))),
  );
  if (isUsed)
    throw new Error(`${folder.path(file)} is the key of a current or retired CA: move it away, and repeat this step`);
}

export type Authorities = Record<Holder["kind"], Authority>;

/** The CA of members, or that of clients. Peers trust only the first, so a client's certificate cannot pass as a member's. */
export class Authority {
  readonly certificate: X509Certificate;
  /** The name of its files, without the extension. */
  readonly stem: string;
  /** Both CAs, while one replaces the other. rotation.ts describes the files. */
  readonly rotation: { readonly old: X509Certificate; readonly next: X509Certificate } | undefined;
  /** Whether the new CA of a rotation already signs. */
  readonly isSwitched: boolean;
  readonly #folder: Folder;
  readonly #kind: Holder["kind"];
  readonly #now: number;
  readonly #certFile: string;
  /** Read only to sign, so the key of the members' CA can be locked away while clients are added. */
  #key: KeyObject | undefined;

  /** Creates both CAs if the folder has no trace of them. */
  static open(folder: Folder, now: number): Authorities {
    const isUsed =
      folder.foldersWith("tls.crt").length > 0 ||
      Object.values(FILES).some((name) => folder.has(`${name}.crt`) || folder.has(`${name}.key`));
    return {
      member: new Authority(folder, "member", now, isUsed),
      client: new Authority(folder, "client", now, isUsed),
    };
  }

  private constructor(folder: Folder, kind: Holder["kind"], now: number, exists: boolean, stem = FILES[kind]) {
    this.#folder = folder;
    this.#kind = kind;
    this.#now = now;
    this.stem = stem;
    this.#certFile = `${stem}.crt`;
    this.certificate = exists ? this.#read(this.#certFile) : this.#create();
    this.rotation = folder.has(`new-${stem}.crt`)
      ? { next: this.#read(`new-${stem}.crt`), old: this.#read(`old-${stem}.crt`) }
      : undefined;
    this.isSwitched = this.rotation?.next.raw.equals(this.certificate.raw) === true;
  }

  /** Returns the new CA of the rotation. Creates it if no rotation is under way. */
  successor(): Authority {
    if (this.isSwitched) return this;
    if (this.rotation === undefined) refuseUsedKey(this.#folder, `new-${this.stem}.key`);
    return new Authority(this.#folder, this.#kind, this.#now, this.rotation !== undefined, `new-${this.stem}`);
  }

  /** The names of all CAs of this kind begin with this text. */
  get title(): string {
    return `Quorate ${this.#kind} CA`;
  }

  get trusted(): X509Certificate[] {
    return this.rotation ? [this.rotation.old, this.rotation.next] : [this.certificate];
  }

  #create(): X509Certificate {
    this.#key = keyIn(this.#folder, `${this.stem}.key`);
    const publicKey = createPublicKey(this.#key);
    const name = this.#nameFor(publicKey);
    const extensions = [
      extension.authority,
      extension.keyUsage("certificatesAndLists"),
      extension.subjectKey(publicKey),
    ];
    const content = { subject: name, issuer: name, publicKey, extensions, ...this.#validity(AUTHORITY_DAYS) };
    const certificate = signCertificate(content, this.#key, "sha256");
    this.#folder.add(this.#certFile, certificate.toString(), PUBLIC);
    return certificate;
  }

  #read(file: string): X509Certificate {
    const certificate = this.#folder.certificate(this.#required(file));
    const path = this.#folder.path(file);
    if (certificate.subject !== this.#nameFor(certificate.publicKey).join("=")) {
      throw new Error(`${path} is not this command's CA for ${this.#kind}s: use the tool that made it, ${START_ANEW}`);
    }
    return certificate;
  }

  hasIssued(certificate: X509Certificate): boolean {
    return this.trusted.some(({ publicKey }) => certificate.verify(publicKey));
  }

  /** The certificate expires with the CA at the latest. */
  issue({ name, hosts }: Holder, publicKey: KeyObject, days: number): X509Certificate {
    const own = this.certificate;
    if (Date.parse(own.validTo) <= this.#now) {
      throw new Error(
        `${this.#folder.path(this.#certFile)} expired on ${own.validTo}: correct the clock, or replace the CAs with --rotate-ca`,
      );
    }
    const isMember = this.#kind === "member";
    // A common name would make the member a user.
    const subject: Name = [isMember ? "O" : "CN", name];
    const extensions = [
      extension.noAuthority,
      extension.keyUsage("signature"),
      extension.subjectKey(publicKey),
      extension.issuerKey(own.publicKey),
      ...(isMember
        ? [extension.purposes("serverAuth", "clientAuth"), extension.hosts(hosts)]
        : [extension.purposes("clientAuth")]),
    ];
    const validity = this.#validity(days, Date.parse(own.validTo));
    const content = { subject, issuer: this.#nameFor(own.publicKey), publicKey, extensions, ...validity };
    return signCertificate(content, this.signingKey(), "sha256");
  }

  /** Throws if the key is missing or wrong. */
  signingKey(): KeyObject {
    const folder = this.#folder;
    const [usual, next] = [`${this.stem}.key`, `new-${this.stem}.key`];
    const fits = (file: string): boolean => folder.has(file) && this.certificate.checkPrivateKey(folder.key(file));
    const file = this.isSwitched && (folder.has(next) || !fits(usual)) ? next : usual;
    this.#key ??= folder.key(this.#required(file));
    if (this.certificate.checkPrivateKey(this.#key)) return this.#key;
    throw new Error(`${folder.path(file)} is not the key of ${this.#certFile}: restore it, ${START_ANEW}`);
  }

  #required(file: string): string {
    if (this.#folder.has(file)) return file;
    throw new Error(`${this.#folder.path(file)} is missing: restore it, ${START_ANEW}`);
  }

  /** During a rotation, a bundle has the old and the new CA. Some programs try only one CA of each name. */
  #nameFor(publicKey: KeyObject): Name {
    return ["CN", `${this.title} ${keyIdOf(publicKey).slice(0, 8)}`];
  }

  #validity(days: number, latest = Number.POSITIVE_INFINITY) {
    const end = Math.min(this.#now + days * DAY_MS, latest);
    return { notBefore: new Date(this.#now - BACKDATED_MS), notAfter: new Date(end) };
  }
}
