import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { hashPassword, matchesHash } from "../../../../src/server/member/auth/bcrypt.ts";
import { temporaryPaths } from "../../../storage/store-fixtures.ts";
import { extractRecording, readJson } from "../../../support/released-data.ts";
import { builtRelease, LAST_RELEASE } from "../../../support/released-version.ts";
import { COST, LONGEST, PASSWORDS, type RecordedHashes } from "./bcrypt-passwords.ts";

const recorded = readJson<RecordedHashes>(extractRecording("c73ed26", "bcrypt", temporaryPaths()()), "hashes.json");
const lastRelease: { matchesHash: typeof matchesHash } = await import(
  join(builtRelease(LAST_RELEASE), "src/server/member/auth/bcrypt.ts")
);

describe("bcrypt", () => {
  test("reads the hashes of the first release with users, and writes hashes that the last release reads", () => {
    expect(recorded.hashes.map(({ password }) => password)).toEqual(PASSWORDS);
    for (const { password, hash, matching } of recorded.hashes) {
      const ours = hashPassword(password, COST);
      expect(ours).toMatch(/^\$2b\$04\$.{53}$/);
      expect(PASSWORDS.filter((tried) => matchesHash(tried, hash))).toEqual(matching);
      expect(PASSWORDS.filter((tried) => lastRelease.matchesHash(tried, ours))).toEqual(matching);
    }
  });

  test("does not end a password at a zero byte", () => {
    const hash = hashPassword("a\0b", COST);
    expect(PASSWORDS.filter((tried) => matchesHash(tried, hash))).toEqual(["a\0b"]);
  });

  test.each([72, 73, 255, 256, 300])("uses the first 72 of %i bytes with a hash of etcd's version, 2a", (length) => {
    const hash = recorded.ofVersion2a;
    expect(matchesHash(LONGEST.padEnd(length, "x"), hash)).toBe(true);
    expect(matchesHash(LONGEST.slice(0, 71).padEnd(length, "x"), hash)).toBe(false);
  });

  test.each(["2a", "2b", "2y"])("reads a hash of version %s", (version) => {
    const hash = hashPassword("a", COST).replace("2b", version);
    expect([matchesHash("a", hash), matchesHash("b", hash)]).toEqual([true, false]);
  });

  test("finds no match with a malformed hash", () => {
    const hash = hashPassword("a", COST);
    const malformed = ["", "a", "é".repeat(60), hash.slice(0, -1), `${hash}x`, hash.replace("$04", "$99")];
    expect(malformed.filter((text) => matchesHash("a", text))).toEqual([]);
  });
});
