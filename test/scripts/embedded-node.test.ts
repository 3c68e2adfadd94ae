import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";
import { inspectNode, type NodeFacts, noticesOf } from "../../scripts/build/embedded-node.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-node-"));
writeFileSync(join(folder, "LICENSE"), "");
afterAll(() => rmSync(folder, { recursive: true }));

function script(text: string, mode = 0o755): string {
  const path = join(mkdtempSync(join(folder, "shim-")), "node");
  writeFileSync(path, `#!/bin/sh\n${text}\n`, { mode });
  return path;
}

/** Answers like a Node that this machine does not have. */
function otherNode(changes: Partial<NodeFacts>, version = "26.1.0"): string {
  const facts: NodeFacts = {
    path: join(folder, "bin", "node"),
    system: `${process.platform}-${process.arch}`,
    variables: { single_executable_application: true, node_shared: false },
    libraries: [],
    ...changes,
  };
  return script(`if [ "$1" = --version ]; then echo v${version}; else echo '${JSON.stringify(facts)}'; fi`);
}

test.each([
  ["does not exist", join(folder, "none")],
  ["is not a file", folder],
  ["is not executable", script("", 0o644)],
  ["is not Node", script("echo Python 3.11.2")],
  ["is not Node", script("echo v30.0.0")],
  ["does not run on this machine (exit code 3)", script("exit 3")],
  ["needs libatomic. Install it", script("echo libatomic.so.1: cannot open shared object file >&2; exit 127")],
  ["is Node 20.9.0, but Quorate needs 20.19", otherNode({}, "20.9.0")],
  ["is for aix-ppc64", otherNode({ system: "aix-ppc64" })],
  [
    "needs libraries of this machine (libnode, zlib)",
    otherNode({ variables: { node_shared: true, node_shared_zlib: true } }),
  ],
  ["needs libraries of this machine (icu)", otherNode({ variables: { icu_gyp_path: "tools/icu/icu-system.gyp" } })],
  ["cannot make single executables", otherNode({ variables: {} })],
])("a path is refused: it %s", (reason, path) => {
  expect(() => inspectNode(path)).toThrow(`${path} ${reason}`);
});

test("the program behind a version manager's script counts, with its license and libraries", () => {
  const node = inspectNode(otherNode({ libraries: ["/lib/libatomic.so.1"] }));
  expect(node.licenseFile).toBe(join(folder, "LICENSE"));
  expect(noticesOf(node, new Date("2027-01-01"))).toEqual([
    `the executable contains Node 26.1.0 (${folder}/bin/node)`,
    expect.stringContaining("libatomic1"),
  ]);
  expect(() => inspectNode(otherNode({ path: `${folder}/a/bin/node` }))).toThrow(`put it at ${folder}/a/LICENSE`);
});

test.each([
  ["20.19.0", "2026-04-30"],
  ["24.0.0", "2028-04-30"],
  ["25.0.0", "2026-06-01"],
  ["26.0.0", "2029-04-30"],
  ["27.0.0", "2030-04-30"],
])("Node %s gets a warning after %s", (version, end) => {
  const node = inspectNode(otherNode({}, version));
  expect(noticesOf(node, new Date(`${end}T23:59Z`))).toHaveLength(1);
  expect(noticesOf(node, new Date(`${end}T24:00Z`))[1]).toContain("gets no more security fixes");
});

test.each([
  [["--node"], {}, "argument missing"],
  [["--node="], {}, "is empty"],
  [["--nod=x"], {}, "'--nod'"],
  [[], { npm_config_node: "/opt/node" }, "put -- before --node"],
])("npm run release refuses %j with the variables %j", (words, env, reason) => {
  const release = fileURLToPath(new URL("../../scripts/release/release.mjs", import.meta.url));
  const { status, stderr } = spawnSync(process.execPath, [release, ...words], { env, encoding: "utf8" });
  expect(status).toBe(1);
  expect(stderr).toContain(`${reason}\nusage: npm run release`);
});
