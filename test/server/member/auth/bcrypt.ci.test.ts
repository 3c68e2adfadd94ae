import { createRequire } from "node:module";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Bcrypt, nativeBcrypt, plainBcrypt } from "../../../../src/server/member/auth/bcrypt.ts";
import { builtRelease } from "../../../support/released-version.ts";

/** The package with which the first release with users has hashed their passwords. */
const released: {
  genSaltSync(cost: number, minorVersion: string): string;
  hashSync(password: string, costOrSalt: number | string): string;
  compareSync(password: string, hash: string): boolean;
} = createRequire(join(builtRelease("c73ed26"), "package.json"))("bcrypt");

const COST = 4;
const LONGEST = "abcdefgh".repeat(9);
const PASSWORDS = ["", "\0", "a", "a\0b", "a\0c", "😀", "é".repeat(36), LONGEST.slice(0, 71), LONGEST];

describe.each([
  ["the native module", nativeBcrypt() as Bcrypt],
  ["plain JavaScript", plainBcrypt()],
])("bcrypt with %s", (_, bcrypt) => {
  test("reads the hashes of released versions, and writes hashes that they read", () => {
    for (const password of PASSWORDS) {
      const [theirs, ours] = [released.hashSync(password, COST), bcrypt.hash(password, COST)];
      expect(ours).toMatch(/^\$2b\$04\$.{53}$/);
      const expected = PASSWORDS.filter((tried) => released.compareSync(tried, theirs));
      expect(PASSWORDS.filter((tried) => bcrypt.matches(tried, theirs))).toEqual(expected);
      expect(PASSWORDS.filter((tried) => released.compareSync(tried, ours))).toEqual(expected);
    }
  });

  test("does not end a password at a zero byte", () => {
    const hash = bcrypt.hash("a\0b", COST);
    expect(PASSWORDS.filter((tried) => bcrypt.matches(tried, hash))).toEqual(["a\0b"]);
  });

  test.each([72, 73, 255, 256, 300])("uses the first 72 of %i bytes with a hash of etcd's version, 2a", (length) => {
    const hash = released.hashSync(LONGEST, released.genSaltSync(COST, "a"));
    expect(bcrypt.matches(LONGEST.padEnd(length, "x"), hash)).toBe(true);
    expect(bcrypt.matches(LONGEST.slice(0, 71).padEnd(length, "x"), hash)).toBe(false);
  });

  test("finds no match with a malformed hash", () => {
    const hash = bcrypt.hash("a", COST);
    const malformed = ["", "a", "é".repeat(60), hash.slice(0, -1), `${hash}x`, hash.replace("$04", "$99")];
    expect(malformed.filter((text) => bcrypt.matches("a", text))).toEqual([]);
  });
});
