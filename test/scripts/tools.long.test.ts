import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";

test.each([
  ["install-etcd.sh", [], "cannot build etcd"],
  ["install-chromium.sh", [], "cannot download chromium"],
  ["install-node.sh", ["24.0.0"], "cannot download node-"],
  ["install-npm.sh", ["verdaccio", "6.0.0"], "cannot download verdaccio"],
  ["install-programs.sh", ["jq", "jq"], "cannot download jq"],
])("%s fails if its download fails, also the second time", async (script, words, message) => {
  const copy = mkdtempSync(join(tmpdir(), "quorate-tools-"));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(join(root, "scripts/install"), join(copy, "scripts/install"), { recursive: true });
  mkdirSync(join(copy, "bin"));
  for (const name of ["go", "apt-get", "npm"])
    writeFileSync(join(copy, "bin", name), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  const env = { PATH: `${copy}/bin:${process.env.PATH}` };
  for (let i = 0; i < 2; i++) {
    const result = await run(join(copy, "scripts/install", script), words, { env });
    expect(result).toEqual({ code: 1, stdout: "", stderr: expect.stringContaining(message) });
  }
});
