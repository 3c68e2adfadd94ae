import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { SHIPPED_NODE_VERSION } from "../../scripts/install/tools.ts";
import { toolsOf } from "../../scripts/test/file-tools.ts";
import { filesOf, matching, SHARING } from "../../scripts/test/suite-files.ts";
import { ISOLATED, SUITES } from "../../scripts/test/suites.ts";
import { type Command, stepsOf } from "../../scripts/test/tiers.ts";
import { projectFiles } from "../support/project-files.ts";

const steps = (command: Command, ...words: string[]) => stepsOf(command, words, 2);
const last = async (command: Command, ...words: string[]) => (await steps(command, ...words)).at(-1);
const wordsOf = async (command: Command) => (await steps(command)).flatMap((step) => step.command);

test("every test file runs once", async () => {
  const words = [...(await wordsOf("all")), ...(await wordsOf("release")), ...(await wordsOf("soak"))];
  // Its script runs the whole folder.
  const named = [...words.filter((word) => word.endsWith(".test.ts")), ...filesOf("release")];
  expect(named.sort()).toEqual(projectFiles(/^(?!examples\/).*\.test\.\w+$/));
});

test("test:all has all of CI, and CI has all of npm test", async () => {
  expect(await steps("all")).toEqual(expect.arrayContaining(await steps("ci")));
  expect(await steps("ci")).toEqual(expect.arrayContaining(await steps("quick")));
  expect(await steps("ci", "quick")).toEqual(await steps("quick"));
  expect(await wordsOf("ci")).toEqual(expect.arrayContaining(matching(["*.ci"])));
});

test("every name in the table has a file", () => {
  const patterns = Object.values(SUITES).flatMap(({ files = [] }) => files);
  const names = [...patterns, ...ISOLATED].flatMap((pattern) => {
    const [before, choices = "", after = ""] = pattern.split(/[{}]/);
    return choices.split(",").map((choice) => `${before}${choice}${after}`);
  });
  expect(names.filter((name) => matching([name]).length === 0)).toEqual([]);
});

test("files that share a process leave it as it is; the others belong in ISOLATED", () => {
  const changesProcess = /vi\.(mock|doMock|useFakeTimers|stub)|garbage\.ts|process-memory\.ts|mvcc-fixtures\.ts/;
  expect(SHARING.filter((file) => changesProcess.test(readFileSync(file, "utf8")))).toEqual([]);
});

test("real clusters run on the Node that ships, and npm test needs no tool", async () => {
  const [major] = SHIPPED_NODE_VERSION.split(".");
  expect(readFileSync("Dockerfile", "utf8")).toContain(`BASE_IMAGE=node:${major}-`);
  expect(readFileSync(".github/workflows/release.yml", "utf8")).toContain(`node-version: "${major}"`);
  expect((await steps("ci", "clusters"))[0]).toMatchObject({ tools: ["shipped node"], isNeeded: true });
  expect((await steps("quick")).flatMap(({ tools = [] }) => tools)).toEqual([]);
});

test("chosen files get the tools of their suite, and flags alone choose the unit tests", async () => {
  expect((await last("quick", "test/raft", "-t", "console"))?.tools).toEqual([]);
  expect((await last("quick", "test/tools/console/keys"))?.tools).toEqual(expect.arrayContaining(["etcd", "chromium"]));
  expect((await last("quick", "--maxWorkers", "1"))?.name).toBe("unit");
  await expect(steps("quick", "./test/raft", "test/nope")).rejects.toThrow('no test file has "test/nope"');
});

test.each([
  ["e2e/replication/crash.ci", []],
  ["e2e/migration/mixed.ci", ["etcd", "newer etcd"]],
  ["e2e/api/websocket.long", ["newer etcd"]],
  ["kubernetes/chart.long", ["helm"]],
  ["server/archive/disaster.ci", ["etcd", "minio"]],
])("%s gets only the slow tools that it or its helpers use", async (name, expected) => {
  for (const command of ["quick", "ci"] as const) {
    const step = await last(command, `test/${name}.test.ts`);
    expect(step?.tools?.filter((tool) => /etcd|helm|minio/.test(tool))).toEqual(expected);
  }
});

test("each slow tool of a suite reaches one of its files", () => {
  for (const [name, { command, tools = [] }] of Object.entries(SUITES)) {
    if (command !== undefined) continue;
    expect(new Set(filesOf(name).flatMap((file) => toolsOf(file, tools))), name).toEqual(new Set(tools));
  }
});

test("a folder stands for its own unit tests, which need no tool", async () => {
  for (const folder of ["storage", "tools/cli", "tools/console"]) {
    for (const word of [`test/${folder}`, `./test/${folder}/`]) {
      const step = await last("quick", word, "-t", "name");
      expect(step?.command.slice(3)).toEqual([...matching([`${folder}/*`]), "-t", "name"]);
      expect(step?.tools).toEqual([]);
    }
  }
  await expect(steps("quick", "test/release")).rejects.toThrow("test/release has no unit tests");
});

test("the files of a suite share one vitest, and a single file runs as it does there", async () => {
  const file = "test/e2e/replication/crash.ci.test.ts";
  const [build, whole, ...more] = await steps("ci", "clusters");
  const single = { ...whole, tools: expect.any(Array), command: [...(whole?.command.slice(0, 4) ?? []), file] };
  expect([whole?.command.slice(4), more]).toEqual([filesOf("clusters"), []]);
  expect(await steps("ci", file)).toEqual([build, single]);
});

test("the guarantees in test/README.md name each file of the suite clusters", () => {
  const [, table = ""] = /## Guarantees(.*?)\n## /s.exec(readFileSync("test/README.md", "utf8")) ?? [];
  const named = matching([...table.matchAll(/`test\/([\w/*-]+\.ci)\.test\.ts`/g)].map(([, name = ""]) => name));
  expect(named).toEqual(filesOf("clusters"));
});

test("simulations run beside the real clusters with a low priority, and no test of theirs has a shorter timeout", async () => {
  const all = await steps("ci");
  const at = all.findIndex(({ name }) => name === "simulations");
  expect([all[at]?.cores, all[at]?.command[0], all[at + 1]?.name]).toEqual([0, "nice", "clusters"]);
  expect(filesOf("simulations").filter((file) => /\btimeout: \d/.test(readFileSync(file, "utf8")))).toEqual([]);
});

test("soak divides its minutes among the fresh seeds", async () => {
  const words = (await steps("soak", "--minutes", "20")).flatMap(({ command }) => command);
  const minutes = words.filter((_, i) => words[i - 1] === "--minutes");
  expect(minutes.reduce((sum, each) => sum + Number(each), 0)).toBe(20);
  await expect(steps("soak", "--minutes=0")).rejects.toThrow("--minutes needs a whole number");
  await expect(steps("soak", "constructor")).rejects.toThrow("usage: npm run soak");
});

test("the script of the release tests gets the options", async () => {
  expect((await last("release", "-t", "unit"))?.command).toEqual(["scripts/test/test-release.sh", "-t", "unit"]);
});

test("a test skips itself only on another system or for another variant, never for a missing tool", () => {
  const allowed =
    /process\.(platform|getuid|versions)|isTested\(process\)|canSharePorts|tls !== undefined|=== "quorate"/;
  const skips = projectFiles(/^test\/(?!facts\.test).*\.ts$/).flatMap((file) =>
    (readFileSync(file, "utf8").match(/(\b(skipIf|runIf)|(?<!reader\.)\bskip|\.todo)\(.*/g) ?? []).map(
      (line) => `${file}: ${line}`,
    ),
  );
  expect(skips.filter((line) => !allowed.test(line))).toEqual([]);
});
