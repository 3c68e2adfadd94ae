/** Runs `npm run chaos` itself. .ci/run has a round with all faults. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeEach, expect, test } from "vitest";
import { until } from "../support/until.ts";
import { root } from "./programs.ts";

const scratch = mkdtempSync(join(tmpdir(), "quorate-chaos-"));
let hasFailed = false;
beforeEach(({ onTestFailed }) =>
  onTestFailed(() => {
    hasFailed = true;
  }),
);
afterAll(() => {
  if (hasFailed) console.error(`The histories and logs of the rounds are in ${scratch}.`);
  else rmSync(scratch, { recursive: true });
});

function chaos(directory: string, ...flags: string[]) {
  const words = ["scripts/test/chaos.mjs", `--directory=${directory}`, "--members=3", "--seed=1", ...flags];
  return spawn(process.execPath, words, { cwd: root, stdio: ["ignore", "pipe", "inherit"] });
}

const TOO_SHORT = /^[^:]+: too little to check/;
const failuresIn = (output: string): string[] => output.match(/^ {2}(?!faults: |.*report\.html$).*/gm) ?? [];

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

test("a round prints its result, and keeps its directory only if it fails", async () => {
  const directory = join(scratch, "round");
  const child = chaos(directory, "--loopback", "--seconds=8", "--faults=defragmentation");
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, "exit")]);
  expect(output).toMatch(/^round 1\/1, seed 1: .*\n {2}faults: defragmentation \d+$/m);
  // On a busy machine, so short a round can have too few operations. It then fails, and its directory stays.
  const failures = failuresIn(output);
  expect(failures.filter((line) => !TOO_SHORT.test(line))).toEqual([]);
  expect([code, readdirSync(directory).length]).toEqual(failures.length === 0 ? [0, 0] : [1, 1]);
});

test("clients on replicas see a linearizable history", { timeout: 420_000 }, async () => {
  const child = chaos(
    join(scratch, "replicas"),
    "--loopback",
    "--replicas=2",
    "--seconds=25",
    "--faults=kill-one,kill-leader,leader-move",
  );
  const output = await text(child.stdout);
  expect(output).toMatch(/^round 1\/1, seed 1: .* 2 replicas, [1-9]\d* faults, [1-9]\d* operations/m);
  expect(failuresIn(output).filter((line) => !TOO_SHORT.test(line))).toEqual([]);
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
