/** Reads the serial numbers in certificate revocation lists (RFC 5280, section 5). */

import { DerReader, GENERALIZED_TIME, INTEGER, SEQUENCE, UTC_TIME } from "./der-reader.ts";

/**
 * Returns the serial numbers in hexadecimal (see `serialOf`). `file` is a list in DER, or one or more in PEM: each authority
 * has its own. Throws if it is damaged.
 */
export function revokedSerials(file: Buffer): ReadonlySet<string> {
  return new Set(listsIn(file).flatMap(serialsIn));
}

function serialsIn(bytes: Buffer): string[] {
  const list = new DerReader(bytes).enter(SEQUENCE).enter(SEQUENCE);
  if (list.tag === INTEGER) list.skip();
  list.skip(SEQUENCE);
  list.skip(SEQUENCE);
  for (const times = [UTC_TIME, GENERALIZED_TIME]; times.includes(list.tag); ) list.skip();
  const serials: string[] = [];
  if (list.tag !== SEQUENCE) return serials;
  for (const entries = list.enter(SEQUENCE); !entries.isAtEnd; ) {
    serials.push(serialOf(entries.enter(SEQUENCE).bytes(INTEGER).toString("hex")));
  }
  return serials;
}

/** Returns a serial number in lower case and without leading zeros. */
export function serialOf(hex: string): string {
  return hex.toLowerCase().replace(/^0+(?=.)/, "");
}

function listsIn(file: Buffer): Buffer[] {
  if (file[0] === SEQUENCE) return [file];
  const text = file.toString("latin1");
  const blocks = [...text.matchAll(/-----BEGIN X509 CRL-----([^-]*)-----END X509 CRL-----/g)];
  if (blocks.length === 0) throw new Error("it holds no revocation list in PEM or DER");
  if (text.split("-----BEGIN X509 CRL-----").length > blocks.length + 1) throw new Error("one of its lists has no end");
  return blocks.map(([, content = ""]) => Buffer.from(content, "base64"));
}
