import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { projectFiles } from "./project-files.ts";

function tree(gitignore: string, files: readonly string[]): string {
  const root = mkdtempSync(join(tmpdir(), "project-files-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  writeFileSync(join(root, ".gitignore"), gitignore);
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), "");
  }
  return root;
}

test("lists a tree without git, and leaves out ignored files and data directories", () => {
  const kept = [".ci/run", "a/dist", "blog", "src/member/a.ts", "test/release/a.ts"];
  const ignored = ["a/node_modules/b.ts", "b/dist/c", "a/b.log", "release/a", "default.etcd/a", "m1/member/wal/0.wal"];
  const root = tree("# built?\r\nnode_modules\r\ndist/\n\n*.log \n/release/", [...kept, ...ignored]);
  expect(projectFiles(/./, root)).toEqual([".gitignore", ...kept].sort());
  expect(projectFiles(/\.ts$/, root)).toEqual(["src/member/a.ts", "test/release/a.ts"]);
});

test("refuses a rule that it would misread", () => {
  expect(() => projectFiles(/./, tree("!a.log\n", []))).toThrow('"!a.log"');
});
