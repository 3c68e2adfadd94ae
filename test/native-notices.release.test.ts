import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { directoryForTest } from "./support/fixtures.ts";

const script = fileURLToPath(new URL("../scripts/native-notices.mjs", import.meta.url));
const notices = fileURLToPath(new URL("../packaging/native-notices.txt", import.meta.url));

function check(file: string) {
  return spawnSync(process.execPath, [script, "--check", file], { encoding: "utf8", timeout: 60_000 });
}

// The executable is made only on Linux.
describe.runIf(process.platform === "linux")("packaging/native-notices.txt", { timeout: 60_000 }, () => {
  test("has every crate that a native module names", () => {
    const { status, stderr } = check(notices);
    expect(status, stderr).toBe(0);
  });

  test.each(["crc32c", "snap", "gimli"])("the check fails if it has another version of %s", (crate) => {
    const outdated = join(directoryForTest(), "notices.txt");
    writeFileSync(outdated, readFileSync(notices, "utf8").replaceAll(`* ${crate} `, `* ${crate} 9`));
    const { status, stderr } = check(outdated);
    expect(stderr).toMatch(new RegExp(`lacks ${crate} \\d.*: run node scripts/native-notices.mjs`));
    expect(status).toBe(1);
  });

  test("has the code that no module names as a crate", () => {
    const titles = readFileSync(notices, "utf8")
      .match(/^\* .*/gm)
      ?.join("\n");
    for (const part of ["Rust standard library", "mimalloc/LICENSE", "blowfish", "node-addon-api"]) {
      expect(titles).toContain(part);
    }
  });
});
