/** Runs steps in their order, as many at a time as the machine has cores for, and also those after a failed one. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { provide, type Tool } from "../install/tools.ts";
import { NOTES_FILE, readNotes } from "./notes.ts";
import { lineOf, type Result, summaryOf } from "./summary.ts";

export interface Step {
  readonly name: string;
  readonly tools?: readonly Tool[];
  /** A step that asks for all cores of the machine, or for more, runs alone. One that asks for none runs in the background. */
  readonly cores: number;
  /** Steps in the background may go on while this one has all cores. */
  readonly allowsBackground?: boolean;
  readonly command: readonly [string, ...string[]];
  readonly env?: Readonly<Record<string, string>>;
  /** If it fails, the later steps do not run. */
  readonly isNeeded?: boolean;
}

const ROOT = join(import.meta.dirname, "..", "..");

/** Installers block the event loop, which reads a signal that came meanwhile only in its next whole turn. */
async function isInterrupted(interrupted: AbortSignal): Promise<boolean> {
  await setImmediate();
  await setImmediate();
  return interrupted.aborted;
}

/** Returns why the command has failed. An interrupted one gets the time to stop its own processes. */
async function execute({ command, env }: Step, outputFile: string | undefined, interrupted: AbortSignal) {
  const output = outputFile === undefined ? "inherit" : openSync(outputFile, "a");
  const child = spawn(command[0], command.slice(1), {
    cwd: ROOT,
    stdio: [output === "inherit" ? output : "ignore", output, output],
    env: { ...process.env, ...env },
  });
  if (output !== "inherit") closeSync(output);
  const stop = () => child.kill(interrupted.reason);
  interrupted.addEventListener("abort", stop);
  const [code, signal] = await once(child, "exit").finally(() => interrupted.removeEventListener("abort", stop));
  // Some programs exit with 0 when they are told to stop.
  if (interrupted.aborted) return "interrupted";
  return code === 0 ? undefined : String(signal ?? `exit code ${code}`);
}

/** Returns the names of the steps that have failed. */
export async function runSteps(
  steps: readonly Step[],
  print: (line: string) => void,
  interrupted: AbortSignal,
  machine = availableParallelism(),
): Promise<string[]> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-steps-"));
  const results: Result[] = steps.map(({ name }) => ({ name, failure: "not run", notes: [] }));
  const provided = new Set<Tool>();
  let ended = 0;

  const run = async (step: Step, result: Result, path: string): Promise<void> => {
    const start = performance.now();
    // The output of steps that run side by side would mix.
    const output = step.cores >= machine ? undefined : `${path}.log`;
    print(`\n== ${step.name}`);
    try {
      const tools = (step.tools ?? []).filter((tool) => !provided.has(tool));
      provide(tools);
      for (const tool of tools) provided.add(tool);
      if (await isInterrupted(interrupted)) return;
      result.failure = await execute({ ...step, env: { ...step.env, [NOTES_FILE]: path } }, output, interrupted);
    } catch (error) {
      result.failure = (error as Error).message;
    }
    result.time = { start, end: performance.now() };
    result.notes = readNotes(path);
    if (output !== undefined && existsSync(output)) print(readFileSync(output, "utf8"));
    print(`[${++ended}/${steps.length}] ${lineOf(result)}`);
  };

  const running = new Set<Promise<void>>();
  let free = machine;
  for (const [i, step] of steps.entries()) {
    const cores = Math.min(step.cores, machine);
    const isAlone = cores === machine && !step.allowsBackground;
    while (isAlone ? running.size > 0 : free < cores) await Promise.race(running);
    if (await isInterrupted(interrupted)) break;
    free -= cores;
    const result = results[i] as Result;
    const work = run(step, result, join(folder, `${i}`)).then(() => {
      free += cores;
      running.delete(work);
    });
    running.add(work);
    if (!step.isNeeded) continue;
    await work;
    if (result.failure !== undefined) break;
  }
  await Promise.all(running);
  rmSync(folder, { recursive: true });
  print(summaryOf(results));
  return [...new Set(results.filter(({ failure }) => failure !== undefined).map(({ name }) => name))];
}
