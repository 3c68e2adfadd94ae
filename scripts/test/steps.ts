/** Runs the steps of a tier, all of them even if one fails, and reports the result and the time of each. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { provide, type Tool } from "../install/tools.ts";
import { FAILED_TESTS_FILE } from "./failed-tests.ts";

export interface Step {
  readonly name: string;
  readonly tools?: readonly Tool[];
  readonly command: readonly [string, ...string[]];
  readonly env?: Readonly<Record<string, string>>;
}

const ROOT = join(import.meta.dirname, "..", "..");

function clock(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`.padStart(6);
}

/** Installers block the event loop, which reads a signal that came meanwhile only in its next whole turn. */
async function isInterrupted(interrupted: AbortSignal): Promise<boolean> {
  await setImmediate();
  await setImmediate();
  return interrupted.aborted;
}

/** Returns why the step has failed. An interrupted step gets the time to stop its own processes. */
async function failureOf({ tools = [], command, env }: Step, interrupted: AbortSignal): Promise<string | undefined> {
  if (await isInterrupted(interrupted)) return "not run";
  try {
    provide(tools);
    if (await isInterrupted(interrupted)) return "not run";
    const options = { cwd: ROOT, stdio: "inherit", env: { ...process.env, ...env } } as const;
    const child = spawn(command[0], command.slice(1), options);
    interrupted.onabort = () => child.kill(interrupted.reason);
    const [code, signal] = await once(child, "exit");
    return code === 0 ? undefined : (signal ?? `exit code ${code}`);
  } catch (error) {
    return (error as Error).message;
  }
}

/** Returns the names of the steps that have failed. */
export async function runSteps(
  steps: readonly Step[],
  print: (line: string) => void,
  interrupted: AbortSignal,
): Promise<string[]> {
  const [lines, failed]: [string[], string[]] = [[], []];
  const begun = performance.now();
  const folder = mkdtempSync(join(tmpdir(), "quorate-steps-"));
  // The steps of `npm test` within a larger tier report to that tier too.
  const failedTests = process.env[FAILED_TESTS_FILE] ?? join(folder, "failed");
  for (const [i, step] of steps.entries()) {
    print(`\n== ${step.name} (${i + 1} of ${steps.length})`);
    const started = performance.now();
    writeFileSync(failedTests, "");
    const failure = await failureOf({ ...step, env: { ...step.env, [FAILED_TESTS_FILE]: failedTests } }, interrupted);
    const result = failure === undefined ? "passed" : `FAILED: ${failure}`;
    lines.push(`${clock(performance.now() - started)}  ${step.name.padEnd(12)} ${result}`);
    if (failure === undefined) continue;
    failed.push(step.name);
    const tests = readFileSync(failedTests, "utf8").split("\n").filter(Boolean);
    lines.push(...tests.slice(0, 10).map((test) => `          ${test}`));
    print(`== ${step.name} ${result}`);
  }
  rmSync(folder, { recursive: true });
  print(["", ...lines, `${clock(performance.now() - begun)}  in all`].join("\n"));
  print(`steps: ${steps.length - failed.length} passed, ${failed.length} failed`);
  return failed;
}
