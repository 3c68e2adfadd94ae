import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { revocationsIn } from "../../src/platform/tls/revocation-list.ts";
import { authority, craft, revocationList } from "../support/crafted.ts";

const team = craft({ name: "Équipe, one", extensions: [authority()] });
const { cert } = craft({ extensions: [] }, team);
const listOf = (name: string): string => revocationList({ ...team, name }, [cert]);
const derOf = (pem: string): Buffer => Buffer.from(pem.replaceAll(/-----.*/g, ""), "base64");
const revokes = (file: string | Buffer): boolean => revocationsIn(Buffer.from(file))(new X509Certificate(cert));

test("a serial number counts only in the list of the certificate's issuer", () => {
  expect([team.name, "équipe,  ONE", "Équipe, two"].map(listOf).map(revokes)).toEqual([true, true, false]);
  expect(revokes(revocationList(team, []))).toBe(false);
});

test("all lists of a file count, in PEM and in DER", () => {
  const lists = ["other", team.name].map(listOf);
  expect([lists.join(""), Buffer.concat(lists.map(derOf))].map(revokes)).toEqual([true, true]);
});

test("an empty or incomplete file is refused", () => {
  expect(() => revokes("")).toThrow("no revocation list");
  expect(() => revokes(derOf(listOf("a")).subarray(0, -1))).toThrow("incomplete");
});
