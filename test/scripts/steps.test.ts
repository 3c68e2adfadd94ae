import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { runSteps, type Step } from "../../scripts/test/steps.ts";

const exits = (name: string, code: number): Step => ({
  name,
  cores: 1,
  command: [process.execPath, "-e", `process.exit(${code})`],
});

async function report(steps: Step[], interrupted = new AbortController().signal) {
  const lines: string[] = [];
  const failed = await runSteps(steps, (line) => lines.push(line), interrupted, 2);
  return { failed, text: lines.join("\n") };
}

test("steps after a failed one run, and each has its time and result", async () => {
  const { failed, text } = await report([
    exits("a", 3),
    exits("b", 0),
    { name: "c", cores: 1, command: ["./no-such-program"] },
  ]);
  expect(failed).toEqual(["a", "c"]);
  expect(text).toMatch(/\d:\d\d {2}a +FAILED: exit code 3\n +\d:\d\d {2}b +passed\n +\d:\d\d {2}c +FAILED: .*ENOENT/);
});

test("the summary names the tests that have failed", async () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-tiers-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const reporter = JSON.stringify(resolve("scripts/test/failed-tests.ts"));
  writeFileSync(
    join(root, "vitest.config.mjs"),
    `import { failedTests } from ${reporter}; export default { test: { globals: true, reporters: [failedTests] } };`,
  );
  writeFileSync(join(root, "a.test.js"), 'test("good", () => {}); test("bad", () => { throw new Error("why"); });');
  const { text } = await report([
    { name: "a", cores: 1, command: [process.execPath, "node_modules/vitest/vitest.mjs", "run", "--root", root] },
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

test("nothing runs after a needed step has failed", async () => {
  const { failed, text } = await report([{ ...exits("a", 1), isNeeded: true }, exits("b", 0)]);
  expect(failed).toEqual(["a", "b"]);
  expect(text).toMatch(/b +FAILED: not run/);
});

test("steps use all cores of the machine, and never more", async () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-steps-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const events = join(root, "events");
  // Each step ends only when the given number of steps has started, so too few at a time never end.
  const script = `echo "+$1" >>"$0"
    for _ in $(seq 3000); do [ "$(grep -c + "$0")" -ge "$2" ] && echo "-$1" >>"$0" && exit; sleep 0.02; done
    exit 1`;
  const step = (cores: number, started: number): Step => ({
    name: "a",
    cores,
    command: ["bash", "-c", script, events, `${Math.min(cores, 2)}`, `${started}`],
  });
  const steps = [step(1, 3), step(0.5, 3), step(0.5, 3), step(8, 4), step(1, 7), step(1, 6), step(1, 7)];
  expect((await report(steps)).failed).toEqual([]);
  let busy = 0;
  for (const change of readFileSync(events, "utf8").trim().split("\n")) {
    busy += Number(change);
    expect(busy).toBeLessThanOrEqual(2);
  }
});

test("a step without cores runs beside the others, and a step with all cores waits for it", async () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-steps-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const step = (cores: number, script: string): Step => ({
    name: script,
    cores,
    command: ["bash", "-c", `cd "$0" && ${script}`, root],
  });
  const awaiting = (file: string) =>
    `for _ in $(seq 3000); do [ -e ${file} ] && break; sleep 0.02; done; [ -e ${file} ]`;
  const { failed } = await report([
    step(0, `${awaiting("second")} && sleep 0.5 && touch background`),
    step(1, awaiting("second")),
    step(1, "touch second"),
    step(2, "[ -e background ]"),
  ]);
  expect(failed).toEqual([]);
});

test("a step with all cores can allow the background to go on", async () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-steps-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const awaiting = 'for _ in $(seq 3000); do [ -e "$0" ] && exit; sleep 0.02; done; exit 1';
  const { failed } = await report([
    { name: "a", cores: 0, command: ["bash", "-c", awaiting, join(root, "b")] },
    { name: "b", cores: 2, allowsBackground: true, command: ["touch", join(root, "b")] },
  ]);
  expect(failed).toEqual([]);
});

test.runIf(process.platform === "linux")("the CPU time of a file includes that of its processes", async () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-steps-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const config = { test: { globals: true, setupFiles: [resolve("scripts/test/cpu-time.ts")] } };
  writeFileSync(join(root, "vitest.config.mjs"), `export default ${JSON.stringify(config)};`);
  const burn = "while (process.cpuUsage().user + process.cpuUsage().system < 1.1e6);";
  const code = `test("a", () => void require("node:child_process").execFileSync("node", ["-e", "${burn}"]));`;
  writeFileSync(join(root, "a.test.js"), code);
  const command = [process.execPath, "node_modules/vitest/vitest.mjs", "run", "--root", root] as const;
  const { text } = await report([{ name: "a", cores: 1, command }]);
  expect(Number(/([\d.]+) s CPU {2}\S*a\.test\.js/.exec(text)?.[1])).toBeGreaterThanOrEqual(1);
});
