import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { FAILED_TESTS_FILE } from "../../scripts/test/failed-tests.ts";
import { runSteps, type Step } from "../../scripts/test/steps.ts";
import { chosenTests, SUITES, TIERS } from "../../scripts/test/tiers.ts";
import { projectFiles } from "../support/project-files.ts";

const exits = (name: string, code: number): Step => ({
  name,
  command: [process.execPath, "-e", `process.exit(${code})`],
});

async function report(steps: Step[], interrupted = new AbortController().signal) {
  const lines: string[] = [];
  const failed = await runSteps(steps, (line) => lines.push(line), interrupted);
  return { failed, text: lines.join("\n") };
}

test("steps after a failed one run, and each has its time and result", async () => {
  const { failed, text } = await report([exits("a", 3), exits("b", 0), { name: "c", command: ["./no-such-program"] }]);
  expect(failed).toEqual(["a", "c"]);
  expect(text).toMatch(/\d:\d\d {2}a +FAILED: exit code 3\n +\d:\d\d {2}b +passed\n +\d:\d\d {2}c +FAILED: .*ENOENT/);
});

test("the summary names the tests that have failed", async () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-tiers-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv(FAILED_TESTS_FILE, undefined);
  const reporter = JSON.stringify(resolve("scripts/test/failed-tests.ts"));
  writeFileSync(
    join(root, "vitest.config.mjs"),
    `import { failedTests } from ${reporter}; export default { test: { globals: true, reporters: [failedTests] } };`,
  );
  writeFileSync(join(root, "a.test.js"), 'test("good", () => {}); test("bad", () => { throw new Error("why"); });');
  const { text } = await report([
    { name: "a", command: [process.execPath, "node_modules/vitest/vitest.mjs", "run", "--root", root] },
  ]);
  expect(text).toMatch(/a +FAILED: exit code 1\n +a\.test\.js > bad: why\n +\d:\d\d {2}in all/);
});

test("steps after an interruption do not count as passed", async () => {
  expect((await report([exits("a", 0)], AbortSignal.abort())).failed).toEqual(["a"]);
});

test.each([
  ["etcd", "ETCD_BIN"],
  ["chromium", "CHROMIUM_BIN"],
] as const)("a step fails if its %s does not run", async (tool, variable) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv(variable, "./no-such-program");
  const { failed, text } = await report([{ ...exits("a", 0), tools: [tool] }]);
  expect(failed).toEqual(["a"]);
  expect(text).toContain(`FAILED: ${variable}`);
});

test("every test file belongs to one tier", () => {
  const steps = Object.values(TIERS).flatMap((tier) => tier().filter(({ name }) => name in SUITES));
  expect(steps.map(({ name }) => name).sort()).toEqual(Object.keys(SUITES).sort());
  const named = steps.flatMap(({ command }) => command.filter((word) => word.startsWith("test/")));
  // Its script runs the whole folder.
  const others = projectFiles(/^test\/release\/.*\.test\.ts$/);
  expect([...named, ...others].sort()).toEqual(projectFiles(/^(?!examples\/).*\.test\.\w+$/));
});

test("chosen files get the tools of their tier, and flags alone choose the unit tests", async () => {
  expect((await chosenTests(["test/raft", "-t", "console"])).tools).toEqual([]);
  expect((await chosenTests(["test/console"])).tools).toEqual(expect.arrayContaining(["etcd", "chromium"]));
  expect((await chosenTests(["--maxWorkers", "1"])).name).toBe("unit");
  await expect(chosenTests(["./test/raft", "test/nope"])).rejects.toThrow('no test file has "test/nope"');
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
