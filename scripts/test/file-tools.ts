/** Finds out which tools of its suite a test file uses, so that a single file does not wait for the installation of all. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Tool } from "../install/tools.ts";

const TESTS = join(import.meta.dirname, "../../test/");
/** It only finds the programs of etcd. The names that a test imports from it show which of them the test runs. */
const FINDER = join(TESTS, "support/etcdctl.ts");

/** How code names the tools that are slow to install. The commands in a page of the manual may run etcdctl and age. */
const SIGNS: Partial<Record<Tool, RegExp>> = {
  etcd: /[eE]tcd(ctl|utl)(?!\.ts|\/)|\betcd(Binary|Version)|\bETCD_BIN|"etcd"|\.md\b/,
  "newer etcd": /newerEtcdBinary|NEWER_ETCD_BIN/,
  "newest etcd": /newestEtcdBinary|NEWEST_ETCD_BIN/,
  "old etcd": /OLD_ETCD_BIN/,
  age: /["`]age\b|\.md\b/,
  helm: /\bhelm\b/,
  minio: /\bminio\b/,
  prometheus: /"prom(etheus|tool)"/,
  seaweedfs: /"weed"/,
  vault: /\bvault\b/,
};

/** The code of the file and of all files in test/ that it refers to, also indirectly, without lines of comments. */
function codeOf(file: string): string[] {
  const paths = new Set([join(TESTS, "..", file)]);
  const texts: string[] = [];
  for (const path of paths) {
    const text = readFileSync(path, "utf8").replace(/^ *(\/\/|\/?\*).*/gm, "");
    texts.push(text);
    for (const [, name = ""] of text.matchAll(/"([\w./-]+\.(?:ts|mjs|sh|py))"/g)) {
      const next = join(dirname(path), name);
      if (next.startsWith(TESTS) && next !== FINDER && existsSync(next)) paths.add(next);
    }
  }
  return texts;
}

/** Leaves out the slow tools that the file's code does not name. */
export function toolsOf(file: string, ofSuite: readonly Tool[] = []): Tool[] {
  if (ofSuite.length === 0) return [];
  const code = codeOf(file).join("\n");
  return ofSuite.filter((tool) => SIGNS[tool]?.test(code) ?? true);
}
