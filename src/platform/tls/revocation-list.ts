/** Reads certificate revocation lists (RFC 5280, section 5). */
import type { X509Certificate } from "node:crypto";
import { DerReader, GENERALIZED_TIME, INTEGER, idIn, SEQUENCE, UTC_TIME } from "./der-reader.ts";

export type IsRevoked = (certificate: X509Certificate) => boolean;

/** By the type of a string. Others are UTF-8. */
const ENCODINGS: Readonly<Record<number, string>> = { 20: "latin1", 30: "utf-16be" };

/** `file` has one or more lists in DER or PEM: each authority has its own. Throws if it is damaged. */
export function revocationsIn(file: Buffer): IsRevoked {
  const lists: IsRevoked[] = [];
  const reader = new DerReader(file[0] === SEQUENCE ? file : derIn(file.toString("latin1")));
  do lists.push(readList(reader.bytes(SEQUENCE)));
  while (file[0] === SEQUENCE ? reader.tag === SEQUENCE : !reader.isAtEnd);
  return (certificate) => lists.some((has) => has(certificate));
}

function readList(bytes: Buffer): IsRevoked {
  const list = new DerReader(bytes).enter(SEQUENCE);
  if (list.tag === INTEGER) list.skip();
  list.skip(SEQUENCE);
  const issuer = nameIn(list.enter(SEQUENCE));
  for (const times = [UTC_TIME, GENERALIZED_TIME]; times.includes(list.tag); ) list.skip();
  const serials = new Set<string>();
  for (const entries = list.tag === SEQUENCE && list.enter(SEQUENCE); entries && !entries.isAtEnd; ) {
    serials.add(serialOf(entries.enter(SEQUENCE).bytes(INTEGER).toString("hex")));
  }
  // With the extension certificateIssuer, a list speaks for other authorities too.
  const isIndirect = bytes.includes("0603551d1d", 0, "hex");
  return (certificate) => {
    if (!serials.has(serialOf(certificate.serialNumber))) return false;
    const own = certificate.toLegacyObject().issuer;
    return (
      isIndirect || !own || issuer === nameOf([own.CN, own.C, own.L, own.ST, own.O, own.OU].flatMap((v) => v ?? []))
    );
  };
}

/** Reads CN, C, L, ST, O and OU. In a list, some tools leave out other attributes, and change the order and the encoding. */
function nameIn(sets: DerReader): string {
  const values: string[] = [];
  while (!sets.isAtEnd) {
    for (const set = sets.enter(sets.tag); !set.isAtEnd; ) {
      const part = set.enter(SEQUENCE);
      if (/^55040[3678ab]$/.test(idIn(part)))
        values.push(new TextDecoder(ENCODINGS[part.tag]).decode(part.bytes(part.tag)));
    }
  }
  return nameOf(values);
}

const nameOf = (values: string[]): string => `${values.map((v) => v.toLowerCase().replace(/[\s\0]/g, "")).sort()}`;

/** Returns a serial number in lower case and without leading zeros. */
export const serialOf = (hex: string): string => hex.toLowerCase().replace(/^0+(?=.)/, "");

function derIn(text: string): Buffer {
  const blocks = [...text.matchAll(/-----BEGIN X509 CRL-----([^-]*)-----END X509 CRL-----/g)];
  if (blocks.length === 0) throw new Error("it holds no revocation list in PEM or DER");
  if (text.split("-----BEGIN X509 CRL-----").length > blocks.length + 1) throw new Error("one of its lists has no end");
  return Buffer.concat(blocks.map(([, content = ""]) => Buffer.from(content, "base64")));
}
