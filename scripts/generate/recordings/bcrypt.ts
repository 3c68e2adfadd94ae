import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { COST, LONGEST, PASSWORDS, type RecordedHashes } from "../../../test/server/member/auth/bcrypt-passwords.ts";
import { builtRelease, type Release } from "../../../test/support/released-version.ts";

/** Records hashes of the package `bcrypt`, which the first release with users has used. */
export async function recordBcrypt(release: Release, directory: string): Promise<void> {
  const bcrypt = createRequire(join(builtRelease(release), "package.json"))("bcrypt");
  const recorded: RecordedHashes = {
    hashes: PASSWORDS.map((password) => {
      const hash = bcrypt.hashSync(password, COST);
      return { password, hash, matching: PASSWORDS.filter((tried) => bcrypt.compareSync(tried, hash)) };
    }),
    ofVersion2a: bcrypt.hashSync(LONGEST, bcrypt.genSaltSync(COST, "a")),
  };
  writeFileSync(join(directory, "hashes.json"), JSON.stringify(recorded));
}
