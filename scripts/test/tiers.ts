/** What `npm test`, `bash .ci/run` and `npm run test:all` run. CONTRIBUTING.md says which tier a new test belongs to. */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { projectFiles } from "../../test/support/project-files.ts";
import type { Tool } from "../install/tools.ts";
import type { Step } from "./steps.ts";

/** Each test file belongs to the first suite that matches, and each suite is a step of one tier. */
export const SUITES = {
  "long-containers": /^test\/docker\/.*\.long\.test\.ts$/,
  containers: /^test\/docker\//,
  kubernetes: /^test\/kubernetes\/.*\.long\.test\.ts$/,
  release: /^test\/release\//,
  floods: /^test\/timing\//,
  // Browsers take most of two cores, so they do not run next to the other long tests.
  "long-browser": /^test\/(console|report)\/.*\.long\.test\.ts$/,
  // Each of these files keeps the cores busy by itself, and runs into its timeouts next to other tests.
  "long-alone": /^test\/(e2e\/(install|client-load)|tls\/decisions)\.long\.test\.ts$/,
  long: /\.long\.test\.ts$/,
  browser: /^test\/(console|report)\/.*\.ci\.test\.ts$/,
  clusters: /\.ci\.test\.ts$/,
  tools:
    /^test\/(bench|chaos|cli|client|console|datadir|doctor|embed|explore|oracle|patroni|scripts|simulator\/\w+|stress)\//,
  unit: /./,
};
type Suite = keyof typeof SUITES;

const TEST_FILES = projectFiles(/^test\/.*\.test\.ts$/);
const suiteOf = (file: string) => (Object.keys(SUITES) as Suite[]).find((suite) => SUITES[suite].test(file));
export const filesOf = (suite: Suite): string[] => TEST_FILES.filter((file) => suiteOf(file) === suite);
const textOf = (file: string): string => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");

function toolsOf(file: string): Tool[] {
  if (suiteOf(file) === "unit" || suiteOf(file) === "tools") return [];
  const tools: Tool[] = ["etcd", "curl", "ip", "jq", "openssl", "pgrep"];
  if (/^test\/(console|report)\//.test(file)) tools.push("chromium");
  if (file.startsWith("test/archive/disaster.")) tools.push("age", "minio");
  if (textOf(file).includes("seaweedPlace")) tools.push("seaweedfs");
  if (file.startsWith("test/bench/")) tools.push("h2load");
  if (file.startsWith("test/chaos/")) tools.push("nft");
  if (file.startsWith("test/kubernetes/")) tools.push("helm");
  if (textOf(file).includes("newerEtcdBinary")) tools.push("newer etcd");
  if (file.includes("/alerts.")) tools.push("prometheus");
  return tools;
}

function vitest(name: string, files: readonly string[], words = files): Step {
  const command = [process.execPath, "node_modules/vitest/vitest.mjs", "run", ...words] as const;
  return { name, tools: files.flatMap(toolsOf), command };
}

const suite = (name: Suite, ...flags: string[]): Step => vitest(name, filesOf(name), [...flags, ...filesOf(name)]);

function script(name: string, line: string, ...tools: Tool[]): Step {
  const [scriptName = "", ...words] = line.split(" ");
  return { name, tools, command: ["npm", "run", "--silent", scriptName, "--", ...words] };
}

function withEngine(name: Suite): Step {
  return { name, command: ["scripts/with-engine.sh", "npm", "run", "--silent", "test:docker", "--", ...filesOf(name)] };
}

/** bin/quorate is also JavaScript, and bin/container.sh reads a variable through `eval`. */
const shellScripts = (): string[] =>
  projectFiles(/\.sh$|(^|\/)[^./]+$/).filter(
    (file) => !/^bin\/(quorate|container\.sh)$/.test(file) && /^#!.*sh\n/.test(textOf(file)),
  );

export const TIERS = {
  quick: (): Step[] => [script("static", "check"), suite("unit")],
  ci: (): Step[] => [
    { name: "quick", command: ["npm", "test"] },
    { name: "shell", tools: ["shellcheck"], command: ["shellcheck", "-x", "--severity=warning", ...shellScripts()] },
    { name: "workflows", tools: ["actionlint"], command: ["actionlint"] },
    suite("tools"),
    script("quick-search", "explore --quick"),
    suite("clusters"),
    suite("browser"),
    script("chaos", "chaos --seed 1 --members 3 --seconds 45", "ip", "nft", "namespaces"),
    script("shapes", "shapes --seed 7 --rounds 2 --percent 4"),
    withEngine("containers"),
  ],
  all: (): Step[] => [
    suite("floods", "--no-file-parallelism"),
    // These limits guard against waits and quadratic work, which only a clock can show.
    {
      name: "limits",
      command: [process.execPath, "--import=tsx", "bench/limits.ts", "shutdown", "defragment", "algorithms"],
    },
    script("release", "test:release"),
    script("patroni", "test:patroni --minutes 1"),
    script("conformance", "test:conformance"),
    suite("long"),
    suite("long-alone", "--no-file-parallelism"),
    suite("long-browser"),
    {
      ...vitest(
        "thorough",
        TEST_FILES.filter((file) => /^import .*\/effort\.ts"/m.test(textOf(file))),
      ),
      env: { THOROUGH: "1" },
    },
    withEngine("long-containers"),
    script("kubernetes", `test:kubernetes ${filesOf("kubernetes").join(" ")}`),
    script("long-shapes", "shapes --minutes 20"),
    script("explore", "explore"),
    script("raft-mutants", "explore --mutants"),
    script("mutants", "simulate --mutants"),
    script("seeds", "simulate --minutes 2"),
    script("join-seeds", "simulate --join --minutes 1"),
  ],
};

/** The step of `npm test -- WORD...`. Without the name of a file, the words are flags for the unit tests. */
export async function chosenTests(words: readonly string[]): Promise<Step> {
  const { parseCLI } = await import("vitest/node");
  const names = parseCLI(["vitest", "run", ...words]).filter;
  if (names.length === 0) return suite("unit", ...words);
  const files = names.flatMap((name) => {
    const part = relative(".", name);
    const found = TEST_FILES.filter((file) => file.includes(part) || part.includes(file));
    if (found.length === 0) throw new Error(`no test file has "${name}" in its path`);
    return found;
  });
  return vitest("tests", files, words);
}
