import { generateKeyPair, randomBytes, sign, X509Certificate } from "node:crypto";
import { isIPv4, isIPv6 } from "node:net";
import { promisify } from "node:util";
import { BIT_STRING, BOOLEAN, INTEGER, OBJECT_ID, OCTET_STRING } from "./der-reader.ts";
import { element, sequence, time } from "./der-writer.ts";

const [PRINTABLE_STRING, SET, DNS_NAME, IP_ADDRESS, VERSION, EXTENSIONS] = [0x13, 0x31, 0x82, 0x87, 0xa0, 0xa3];

const ORGANIZATION = element(OBJECT_ID, "55040a");
const ECDSA_WITH_SHA512 = element(OBJECT_ID, "2a8648ce3d040304");
const KEY_USAGE = element(OBJECT_ID, "551d0f");
const EXTENDED_KEY_USAGE = element(OBJECT_ID, "551d25");
const SERVER_AUTH = element(OBJECT_ID, "2b06010505070301");
const BASIC_CONSTRAINTS = element(OBJECT_ID, "551d13");
const ALTERNATIVE_NAMES = element(OBJECT_ID, "551d11");
const CRITICAL = element(BOOLEAN, "ff");
const SIGNATURE_AND_KEY_ENCIPHERMENT = element(BIT_STRING, "05a0");

/** Returns a new key and its certificate as PEM. The content is that of etcd's certificates (RFC 5280, section 4.1). */
export async function selfSignedCertificate(
  hosts: readonly string[],
  notBefore: Date,
  notAfter: Date,
): Promise<{ readonly key: string; readonly cert: string }> {
  const { publicKey, privateKey } = await promisify(generateKeyPair)("ec", { namedCurve: "P-521" });
  const name = sequence(element(SET, sequence(ORGANIZATION, element(PRINTABLE_STRING, Buffer.from("etcd")))));
  const extensions = sequence(
    sequence(KEY_USAGE, CRITICAL, element(OCTET_STRING, SIGNATURE_AND_KEY_ENCIPHERMENT)),
    sequence(EXTENDED_KEY_USAGE, element(OCTET_STRING, sequence(SERVER_AUTH))),
    sequence(BASIC_CONSTRAINTS, CRITICAL, element(OCTET_STRING, sequence())),
    sequence(ALTERNATIVE_NAMES, element(OCTET_STRING, sequence(...hosts.map(alternativeName)))),
  );
  const signed = sequence(
    element(VERSION, element(INTEGER, "02")),
    // A first byte below 128 keeps the serial number positive.
    element(INTEGER, "40", randomBytes(15)),
    sequence(ECDSA_WITH_SHA512),
    name,
    sequence(time(notBefore), time(notAfter)),
    name,
    publicKey.export({ type: "spki", format: "der" }),
    element(EXTENSIONS, extensions),
  );
  const signature = element(BIT_STRING, "00", sign("sha512", signed, privateKey));
  return {
    key: privateKey.export({ type: "sec1", format: "pem" }).toString(),
    cert: new X509Certificate(sequence(signed, sequence(ECDSA_WITH_SHA512), signature)).toString(),
  };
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
