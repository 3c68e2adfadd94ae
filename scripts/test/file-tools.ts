/** Finds out which tools of its suite a test file uses, so that a single file does not wait for the installation of all. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Tool } from "../install/tools.ts";

const TESTS = join(import.meta.dirname, "../../test/");
/** It only finds the programs of etcd. The names that a test imports from it show which of them the test runs. */
const FINDER = join(TESTS, "support/etcdctl.ts");
const COMMENT_LINE = /^ *(\/\/|\/?\*).*/gm;

/** How code names the tools that are slow to install. The commands in a page of the manual may run etcdctl and age. */
const SIGNS: Partial<Record<Tool, RegExp>> = {
  etcd: /[eE]tcd(ctl|utl)(?!\.ts|\/)|\betcd(Binary|Version)|\bETCD_BIN|"etcd"|\.md\b/,
  "newer etcd": /newerEtcdBinary|NEWER_ETCD_BIN/,
  "newest etcd": /newestEtcdBinary|NEWEST_ETCD_BIN/,
  "old etcd": /OLD_ETCD_BIN/,
  age: /["`]age\b|\.md\b/,
  helm: /\bhelm\b/,
  "kube-apiserver": /"kube-apiserver"/,
  minio: /\bminio\b/,
  prometheus: /"prom(etheus|tool)"/,
  seaweedfs: /"weed"/,
  vault: /\bvault\b/,
};

interface Source {
  readonly tools: readonly string[];
  /** The files in test/ that it imports or runs. */
  readonly helpers: readonly string[];
}

const sources = new Map<string, Source>();

function readSource(path: string): Source {
  const code = readFileSync(path, "utf8").replace(COMMENT_LINE, "");
  const named = [...code.matchAll(/"([\w./-]+\.(?:ts|mjs|sh|py))"/g)].map(([, name = ""]) => join(dirname(path), name));
  return {
    tools: Object.entries(SIGNS).flatMap(([tool, sign]) => (sign.test(code) ? tool : [])),
    helpers: named.filter((helper) => helper.startsWith(TESTS) && helper !== FINDER && existsSync(helper)),
  };
}

/** Leaves out the slow tools that neither the file nor its direct and indirect helpers name. */
export function toolsOf(file: string, ofSuite: readonly Tool[] = []): Tool[] {
  const paths = new Set([join(TESTS, "..", file)]);
  const named: string[] = [];
  for (const path of paths) {
    const source = sources.get(path) ?? readSource(path);
    sources.set(path, source);
    named.push(...source.tools);
    for (const helper of source.helpers) paths.add(helper);
  }
  return ofSuite.filter((tool) => !(tool in SIGNS) || named.includes(tool));
}
