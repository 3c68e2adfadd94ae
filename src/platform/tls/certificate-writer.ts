/** Encodes X.509 certificates with ECDSA signatures (RFC 5280, section 4.1). */
import { createHash, type KeyObject, randomBytes, sign, X509Certificate } from "node:crypto";
import { isIPv4, isIPv6 } from "node:net";
import { BIT_STRING, BOOLEAN, INTEGER, OBJECT_ID, OCTET_STRING } from "./der-reader.ts";
import { element, sequence, time } from "./der-writer.ts";

const [UTF8_STRING, PRINTABLE_STRING, SET] = [0x0c, 0x13, 0x31];
const [KEY_ID, DNS_NAME, IP_ADDRESS, VERSION, EXTENSIONS] = [0x80, 0x82, 0x87, 0xa0, 0xa3];
const TRUE = element(BOOLEAN, "ff");

const ATTRIBUTES = { CN: "550403", O: "55040a" };
const ECDSA_WITH = { sha256: "2a8648ce3d040302", sha512: "2a8648ce3d040304" };
const KEY_USAGES = { signature: "0780", signatureAndEncipherment: "05a0", certificatesAndLists: "0106" };
const PURPOSES = { serverAuth: "2b06010505070301", clientAuth: "2b06010505070302" };

export type Name = readonly [attribute: keyof typeof ATTRIBUTES, value: string];

export interface CertificateContent {
  readonly subject: Name;
  readonly issuer: Name;
  readonly publicKey: KeyObject;
  readonly notBefore: Date;
  readonly notAfter: Date;
  readonly extensions: readonly Buffer[];
}

const optional = (id: string, value: Buffer) => sequence(element(OBJECT_ID, id), element(OCTET_STRING, value));
const critical = (id: string, value: Buffer) => sequence(element(OBJECT_ID, id), TRUE, element(OCTET_STRING, value));

export const extension = {
  keyUsage: (usage: keyof typeof KEY_USAGES) => critical("551d0f", element(BIT_STRING, KEY_USAGES[usage])),
  purposes: (...purposes: (keyof typeof PURPOSES)[]) =>
    optional("551d25", sequence(...purposes.map((purpose) => element(OBJECT_ID, PURPOSES[purpose])))),
  noAuthority: critical("551d13", sequence()),
  /** It cannot sign further authorities. */
  authority: critical("551d13", sequence(TRUE, element(INTEGER, "00"))),
  hosts: (hosts: readonly string[]) => optional("551d11", sequence(...hosts.map(alternativeName))),
  subjectKey: (publicKey: KeyObject) => optional("551d0e", element(OCTET_STRING, keyIdOf(publicKey))),
  issuerKey: (publicKey: KeyObject) => optional("551d23", sequence(element(KEY_ID, keyIdOf(publicKey)))),
};

/** Returns 40 hexadecimal digits. */
export function keyIdOf(publicKey: KeyObject): string {
  const bytes = publicKey.export({ type: "spki", format: "der" });
  return createHash("sha256").update(bytes).digest("hex").slice(0, 40);
}

export function signCertificate(
  { subject, issuer, publicKey, notBefore, notAfter, extensions }: CertificateContent,
  issuerKey: KeyObject,
  hash: keyof typeof ECDSA_WITH,
): X509Certificate {
  const algorithm = sequence(element(OBJECT_ID, ECDSA_WITH[hash]));
  const signed = sequence(
    element(VERSION, element(INTEGER, "02")),
    // A first byte below 128 keeps the serial number positive.
    element(INTEGER, "40", randomBytes(15)),
    algorithm,
    distinguishedName(issuer),
    sequence(time(notBefore), time(notAfter)),
    distinguishedName(subject),
    publicKey.export({ type: "spki", format: "der" }),
    element(EXTENSIONS, sequence(...extensions)),
  );
  return new X509Certificate(sequence(signed, algorithm, element(BIT_STRING, "00", sign(hash, signed, issuerKey))));
}

function distinguishedName([attribute, value]: Name): Buffer {
  const text = element(/^[a-z\d .-]*$/i.test(value) ? PRINTABLE_STRING : UTF8_STRING, Buffer.from(value));
  return sequence(element(SET, sequence(element(OBJECT_ID, ATTRIBUTES[attribute]), text)));
}

function alternativeName(host: string): Buffer {
  if (isIPv4(host)) return element(IP_ADDRESS, Buffer.from(host.split(".").map(Number)));
  if (!isIPv6(host)) return element(DNS_NAME, Buffer.from(host));
  // In a URL, an address has only hexadecimal groups, even if it ends with an IPv4 address.
  const halves = new URL(`http://[${host}]`).hostname.split("::");
  const [head = "", tail = ""] = halves.map((half) =>
    half
      .match(/\w+/g)
      ?.map((group) => group.padStart(4, "0"))
      .join(""),
  );
  return element(IP_ADDRESS, head.padEnd(32 - tail.length, "0"), tail);
}
