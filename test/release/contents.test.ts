import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { sbomOf } from "../../scripts/build/sbom.ts";
import { root } from "../support/cluster.ts";
import { release, version } from "./machine.ts";

const executable = join(release, "quorate");
const sbom: ReturnType<typeof sbomOf> = JSON.parse(readFileSync(join(release, "quorate.cdx.json"), "utf8"));

test("the program, its code cache, the licenses and the SBOM are those of the chosen Node", () => {
  const chosen = process.env.QUORATE_RELEASE_NODE || process.execPath;
  const node = execFileSync(chosen, ["-p", "process.versions.node"], { encoding: "utf8" }).trim();
  const folder = mkdtempSync(join(tmpdir(), "quorate-contents-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(
    join(folder, "report.cjs"),
    `const vm = require("node:vm");
    vm.Script = class extends vm.Script {
      constructor(...all) {
        super(...all);
        console.log(process.versions.node + " rejects the cache: " + this.cachedDataRejected);
      }
    };`,
  );
  const env = { NODE_OPTIONS: "--require ./report.cjs" };
  const output = execFileSync(executable, ["version"], { cwd: folder, env, encoding: "utf8" });
  expect(output).toContain(`${node} rejects the cache: false`);
  expect(readFileSync(join(release, "LICENSES.txt"), "utf8")).toContain(`contains Node.js ${node},`);
  expect(sbom.components).toContainEqual(expect.objectContaining({ name: "node", version: node }));
});

test("the SBOM lists the packages of the program and of the console's page, and the native code, but no tools", () => {
  const content = createHash("sha256").update(readFileSync(executable)).digest("hex");
  expect(sbom.metadata.component).toMatchObject({ name: "quorate", version, hashes: [{ content }] });

  const names = sbom.components.map(({ name }) => name);
  const code = ["main", "local", "serve", "console"].map((name) => readFileSync(`${root}/dist/program/${name}.js`));
  // esbuild writes the path of each module above its code.
  const bundled = new Set(code.join().match(/(?<=\n\/\/ node_modules\/)(@[\w.-]+\/)?[\w.-]+/g));
  expect(bundled).toContain("@grpc/grpc-js");
  const others = ["preact", "@codemirror/view", "openssl", "google/leveldb", "@node-rs/crc32", "koffi", "snap"];
  for (const name of [...bundled, ...others]) expect(names).toContain(name);
  for (const name of ["vitest", "esbuild", "postject", "@grpc/proto-loader"]) expect(names).not.toContain(name);

  expect(sbom.components).toContainEqual(
    expect.objectContaining({ name: "bcrypt", licenses: [{ expression: "MIT AND ISC AND BSD-4-Clause" }] }),
  );

  const reached = new Set(sbom.dependencies.flatMap(({ dependsOn }) => dependsOn));
  expect(sbom.components.map((component) => component["bom-ref"]).sort()).toEqual([...reached].sort());
});
