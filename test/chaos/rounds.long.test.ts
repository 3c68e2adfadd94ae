/** Runs `npm run chaos` itself. .ci/run has a round with all faults. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { until } from "../support/until.ts";
import { readLines } from "./events.ts";
import { root } from "./programs.ts";
import type { Result } from "./totals.ts";

const scratch = mkdtempSync(join(tmpdir(), "quorate-chaos-"));
afterAll(() => rmSync(scratch, { recursive: true }));

function chaos(directory: string, ...flags: string[]) {
  const words = ["scripts/test/chaos.mjs", `--directory=${directory}`, "--members=3", ...flags];
  return spawn(process.execPath, words, { cwd: root, stdio: ["ignore", "inherit", "inherit"] });
}

/** The command lines of the processes that name this directory. */
function processesOf(directory: string): string[] {
  const commandOf = (pid: string): string => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8");
    } catch {
      // It has ended, or the name is no process.
      return "";
    }
  };
  return readdirSync("/proc")
    .map(commandOf)
    .filter((command) => command.includes(directory));
}

test("a round adds its result to the totals, from which a run resumes", async () => {
  const directory = join(scratch, "totals");
  const flags = ["--loopback", "--seconds=8", "--faults=defragmentation", "--resume"];
  const [code] = await once(chaos(directory, ...flags), "exit");
  expect(await once(chaos(directory, ...flags), "exit")).toEqual([code, null]);
  const results = readLines<Result>(join(directory, "totals.jsonl"));
  expect(results).toMatchObject([{ seed: 1, network: "loopback", faults: { defragmentation: expect.any(Number) } }]);
  // On a busy machine, so short a round can have too few operations. It then fails, and its directory stays.
  const failures = results.flatMap((result) => result.failures);
  expect(failures.filter((text) => !/^[^:]+: too little to check/.test(text))).toEqual([]);
  expect([code, readdirSync(directory).length]).toEqual(failures.length === 0 ? [0, 1] : [1, 2]);
});

test.runIf(process.platform === "linux").each([
  ["namespaces, if possible", []],
  ["loopback", ["--loopback"]],
])("SIGKILL leaves no process on %s", async (name, flags) => {
  const directory = join(scratch, name);
  const child = chaos(directory, "--faults=pause", ...flags);
  try {
    await until(
      "the members run",
      () => processesOf(directory).filter((line) => line.includes("--name=")).length === 3,
    );
  } finally {
    child.kill("SIGKILL");
  }
  await until("all processes have ended", () => processesOf(directory).length === 0);
});
