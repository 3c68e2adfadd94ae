import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";

const unit = readFileSync(join(root, "systemd", "quorate.service"), "utf8");

test.each([
  ["as it is", unit, 35],
  ["with its optional lines", unit.replaceAll(/^#(?=\w+=)/gm, ""), 28],
])("systemd accepts the unit %s, and rates its exposure as low", async (_, text, percent) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-unit-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "quorate.service");
  // The program must exist.
  writeFileSync(file, text.replace("/usr/local/bin/quorate", "/bin/true"));
  expect(await run("systemd-analyze", ["verify", file])).toMatchObject({ code: 0, stderr: "" });
  const { code, stdout } = await run("systemd-analyze", ["security", "--offline=yes", `--threshold=${percent}`, file]);
  expect(code, stdout).toBe(0);
});

test("an upgrade of the unit takes neither files nor executable memory from a member", () => {
  expect(unit).not.toMatch(
    /^(Protect(System|Home|Proc)|ProcSubset|Private(Tmp|Users)|DynamicUser|RemoveIPC|UMask|\w+Paths|MemoryDenyWriteExecute)=/m,
  );
});
