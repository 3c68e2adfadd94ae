import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { root } from "./cluster.ts";
import { run } from "./etcdctl.ts";

/** The pages of the manual for users. */
export const PAGES = [
  "README.md",
  ..."install operations run from-etcd secure change capacity backup monitor repair flags"
    .split(" ")
    .map((name) => `docs/${name}.md`),
];

export interface Block {
  readonly page: string;
  /** The name in `<!-- test: NAME -->` in the line before. */
  readonly name: string | undefined;
  readonly language: string;
  /** Without the indentation of a list. */
  readonly text: string;
}

export function blocks(): Block[] {
  return PAGES.flatMap((page) => {
    const text = readFileSync(join(root, page), "utf8");
    const found = text.matchAll(/(?:^ *<!-- test: (\w+) -->\n)?^( *)```(\w+)\n([\s\S]*?)^ *```$/gm);
    return [...found].map(([, name, indent = "", language = "", lines = ""]) => ({
      page,
      name,
      language,
      text: lines.replaceAll(new RegExp(`^${indent}`, "gm"), ""),
    }));
  });
}

/** Returns the block after `<!-- test: NAME -->` in one of the pages. */
export function blockOf(name: string): string {
  const block = blocks().find((one) => one.name === name);
  if (block === undefined) throw new Error(`${PAGES.join(", ")}: there is no block ${name}`);
  return block.text;
}

/**
 * Runs the session of the README and the requests for monitoring, and checks the output. The client ports of quorate1,
 * 2 and 3 replace the documented ones. `clone` is a clone of this repository that has been built.
 */
export async function typeSession(
  [first, second, third]: readonly [number, number, number],
  clone = root,
): Promise<void> {
  const session = `${blockOf("session")}${blockOf("health")}`;
  let script = session.replaceAll("32379", "#3").replaceAll("22379", "#2").replaceAll(":2379", ":#1");
  script = script.replaceAll("#1", `${first}`).replaceAll("#2", `${second}`).replaceAll("#3", `${third}`);
  // On a busy machine, the watch can need more than two seconds to start. So this waits for its last event.
  const waiting =
    'w=$(mktemp); $1 >"$w" & for _ in {1..600}; do grep -q bob "$w" && break; sleep 0.1; done; cat "$w"; rm "$w";';
  script = script.replace(/^(.*) & sleep 2;/m, waiting);
  // npx needs two seconds for each command. The test of the clean clone shows that it works.
  if (clone === root) script = script.replaceAll("npx quorate", "bin/quorate");
  const jq = await run("sh", ["-c", "command -v jq"]);
  if (jq.code !== 0) {
    console.warn("SKIPPED: jq is not on PATH, so the sizes of the members are not printed");
    script = script.replace(/^.* jq .*$/gm, "");
  }
  const result = await run("bash", ["-eu", "-o", "pipefail", "-c", script], { timeoutMs: 400_000, cwd: clone });
  expect(result.code, `${result.stdout}\n${result.stderr}`).toBe(0);
  const output = result.stdout;
  const expected = [
    'OK\n/services/web\n{"host":"10.0.0.7","port":8080}\n/services/web\n\nOK\nOK\n2\nOK\n',
    "keepalived with TTL(60)",
    "granted with TTL(60s), remaining(",
    "attached keys([/alive])",
    " revoked\nOK\nSUCCESS\n\nOK\n",
    "PUT\nowner\nann\nPUT\nowner\nbob\n",
    "3.6.14",
    '{"health":"true","reason":""}',
    '"etcdserver":"3.6.14"',
  ];
  for (const text of expected) expect(output).toContain(text);
  // Versions of etcdctl draw tables differently.
  expect(output).toMatch(/ started . quorate1 ./);
  expect(`${output}${result.stderr}`.match(/is healthy/g)).toHaveLength(3);
}
