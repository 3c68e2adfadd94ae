import { constants, createPublicKey, generateKeyPairSync, type KeyObject, randomBytes, sign } from "node:crypto";
import { bits, DAY_MS, der, named, pem, sequence, utc } from "./certificates.ts";

/** Creates certificates with any content, also with mistakes. */
export interface Draft {
  readonly name?: string;
  /** Default: a new ECDSA key. */
  readonly key?: KeyObject;
  /** Without extensions, the certificate has version 1. */
  readonly extensions: readonly Buffer[];
  /** The first and the last day, counted from today. */
  readonly days?: readonly [number, number];
  readonly signature?: "sha1" | "pss";
}

export interface Crafted {
  readonly name: string;
  readonly key: KeyObject;
  readonly cert: string;
}

const hex = (text: string): Buffer => Buffer.from(text, "hex");
const oid = (id: string): Buffer => der(0x06, hex(id));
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

/** A host name, an IPv4 address, or such an address with its mask, as in 10.0.0.0/255.0.0.0. */
const place = (text: string): Buffer =>
  /^[\d./]+$/.test(text) ? der(0x87, text.split(/[./]/).map(Number)) : der(0x82, Buffer.from(text));
export const places = (...texts: string[]): Buffer => extension("551d11", sequence(...texts.map(place)));
const subtrees = (tag: number, texts: string[]): Buffer =>
  extension("551d1e", sequence(der(tag, ...texts.map((text) => sequence(place(text))))), true);
export const onlyFor = (...texts: string[]): Buffer => subtrees(0xa0, texts);
export const notFor = (...texts: string[]): Buffer => subtrees(0xa1, texts);

function algorithmOf(key: KeyObject, signature: Draft["signature"]): Buffer {
  if (key.asymmetricKeyType === "ed25519") return sequence(oid("2b6570"));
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
  const hash = signer.key.asymmetricKeyType === "ed25519" ? null : signature === "sha1" ? "sha1" : "sha256";
  const padding = signature === "pss" && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 32 };
  const signed = sign(hash, body, { key: signer.key, ...padding });
  return { name, key, cert: pem("CERTIFICATE", sequence(body, algorithm, bits(signed))) };
}
