import {
  constants,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";

/** Creates certificates with any content, also with mistakes. */
export interface Draft {
  readonly name?: string;
  /** Default: a new ECDSA key. */
  readonly key?: KeyObject;
  /** Without extensions, the certificate has version 1. */
  readonly extensions: readonly Buffer[];
  /** The first and the last day, counted from today. */
  readonly days?: readonly [number, number];
  readonly signature?: "sha1" | "sha224" | "pss";
}

export interface Crafted {
  readonly name: string;
  readonly key: KeyObject;
  readonly cert: string;
}

const DAY_MS = 86_400_000;

export function der(tag: number, ...parts: (Uint8Array | readonly number[])[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Uint8Array.from(part)));
  const { length } = body;
  const head = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...head]), body]);
}

export const sequence = (...parts: Buffer[]): Buffer => der(0x30, ...parts);
const oid = (id: string): Buffer => der(0x06, Buffer.from(id, "hex"));
const bits = (bytes: Buffer): Buffer => der(0x03, [0], bytes);
const utc = (at: number): Buffer =>
  der(0x17, Buffer.from(new Date(at).toISOString().replaceAll(/^\d\d|[-:T]|\.\d+/g, "")));
/** The text " and " separates several common names. */
const named = (names: string): Buffer =>
  sequence(...names.split(" and ").map((name) => der(0x31, sequence(oid("550403"), der(0x0c, Buffer.from(name))))));
const pem = (label: string, bytes: Buffer): string =>
  `-----BEGIN ${label}-----\n${bytes.toString("base64").replaceAll(/.{64}/g, "$&\n").trimEnd()}\n-----END ${label}-----\n`;
const TRUE = der(0x01, [0xff]);
const NULL = der(0x05);

export const extension = (id: string, value: Buffer, isCritical = false): Buffer =>
  sequence(oid(id), ...(isCritical ? [TRUE] : []), der(0x04, value));

const USAGES = { digitalSignature: 0x80, keyEncipherment: 0x20, keyAgreement: 0x08, keyCertSign: 0x04 };
const USES = { server: "2b06010505070301", client: "2b06010505070302", code: "2b06010505070303", any: "551d2500" };

export const usage = (name: keyof typeof USAGES): Buffer =>
  extension("551d0f", der(0x03, [Math.log2(USAGES[name]), USAGES[name]]), true);
export const uses = (...names: (keyof typeof USES)[]): Buffer =>
  extension("551d25", sequence(...names.map((name) => oid(USES[name]))));
export const authority = (pathLength?: number): Buffer =>
  extension("551d13", sequence(TRUE, ...(pathLength === undefined ? [] : [der(0x02, [pathLength])])), true);

/** A host name, a mail address, ::1, an IPv4 address, or such an address with its mask, as in 10.0.0.0/255.0.0.0. */
function place(text: string): Buffer {
  if (text.includes("@")) return der(0x81, Buffer.from(text));
  if (text === "::1") return der(0x87, Buffer.alloc(15), [1]);
  return /^[\d./]+$/.test(text) ? der(0x87, text.split(/[./]/).map(Number)) : der(0x82, Buffer.from(text));
}
export const places = (...texts: string[]): Buffer => extension("551d11", sequence(...texts.map(place)));
const subtrees = (tag: number, texts: string[]): Buffer =>
  extension("551d1e", sequence(der(tag, ...texts.map((text) => sequence(place(text))))), true);
export const onlyFor = (...texts: string[]): Buffer => subtrees(0xa0, texts);
export const notFor = (...texts: string[]): Buffer => subtrees(0xa1, texts);

/** Policies are numbered. 0 is anyPolicy. */
const policy = (id: number): Buffer => oid(id === 0 ? "551d2000" : `2a030${id}`);
export const policies = (...ids: number[]): Buffer =>
  extension("551d20", sequence(...ids.map((id) => sequence(policy(id)))));
export const mapsPolicy = (from: number, to: number): Buffer =>
  extension("551d21", sequence(sequence(policy(from), policy(to))));
export const needsPolicy = (after: number, forbidsMapping = false): Buffer =>
  extension("551d24", sequence(der(0x80, [after]), ...(forbidsMapping ? [der(0x81, [0])] : [])), true);

function algorithmOf(key: KeyObject, signature: Draft["signature"]): Buffer {
  if (key.asymmetricKeyType === "ed25519") return sequence(oid("2b6570"));
  if (signature === "sha224") return sequence(oid("2a8648ce3d040301"));
  if (key.asymmetricKeyType === "ec") return sequence(oid(signature ? "2a8648ce3d0401" : "2a8648ce3d040302"));
  if (signature !== "pss") return sequence(oid(signature ? "2a864886f70d010105" : "2a864886f70d01010b"), NULL);
  const sha256 = sequence(oid("608648016503040201"), NULL);
  const mask = sequence(oid("2a864886f70d010108"), sha256);
  return sequence(oid("2a864886f70d01010a"), sequence(der(0xa0, sha256), der(0xa1, mask), der(0xa2, der(0x02, [32]))));
}

/** Without an issuer, the certificate is self-signed. */
export function craft(draft: Draft, issuer?: Pick<Crafted, "name" | "key">): Crafted {
  const { name = randomBytes(6).toString("hex"), extensions, days = [-2, 30], signature } = draft;
  const key = draft.key ?? generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
  const signer = issuer ?? { name, key };
  const algorithm = algorithmOf(signer.key, signature);
  const body = sequence(
    ...(extensions.length > 0 ? [der(0xa0, der(0x02, [2]))] : []),
    der(0x02, [0x40], randomBytes(8)),
    algorithm,
    named(signer.name),
    sequence(...days.map((day) => utc(Date.now() + day * DAY_MS))),
    named(name),
    createPublicKey(key).export({ type: "spki", format: "der" }),
    ...(extensions.length > 0 ? [der(0xa3, sequence(...extensions))] : []),
  );
  const hash = signer.key.asymmetricKeyType === "ed25519" ? null : signature?.startsWith("sha") ? signature : "sha256";
  const padding = signature === "pss" && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 32 };
  const signed = sign(hash, body, { key: signer.key, ...padding });
  return { name, key, cert: pem("CERTIFICATE", sequence(body, algorithm, bits(signed))) };
}

/** Returns a revocation list with these certificates, in PEM. */
export function revocationList({ name, key }: Crafted, certs: readonly string[]): string {
  const now = Date.now();
  const algorithm = algorithmOf(key, undefined);
  const serials = certs.map((cert) => Buffer.from(new X509Certificate(cert).serialNumber, "hex"));
  const entries =
    serials.length > 0 ? [sequence(...serials.map((serial) => sequence(der(0x02, serial), utc(now))))] : [];
  const body = sequence(der(0x02, [1]), algorithm, named(name), utc(now), utc(now + DAY_MS), ...entries);
  return pem("X509 CRL", sequence(body, algorithm, bits(sign("sha256", body, key))));
}
