/** What the programs of the simulator, the chaos rounds and the oracle have in common. */
import { mkdtemp, rm } from "node:fs/promises";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";

export class UsageError extends Error {}

export function wholeNumber(flag: string, text: string, least = 1): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text)) && Number(text) >= least) return Number(text);
  throw new UsageError(`--${flag} must be a whole number from ${least} on, not "${text}"`);
}

/**
 * Runs a program, which returns its exit code. An error is printed, and has the exit code 2. SIGINT and SIGTERM abort
 * `interrupted`, so that the program can stop its processes.
 */
export async function runProgram(usage: string, main: (interrupted: AbortSignal) => Promise<number>): Promise<void> {
  const interrupted = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.on(signal, () => interrupted.abort(new Interrupted(signal)));
  try {
    if (process.argv.includes("--help")) console.log(usage);
    else process.exitCode = await main(interrupted.signal);
  } catch (error) {
    const isUsage = error instanceof UsageError || /^ERR_PARSE_ARGS/.test(`${(error as NodeJS.ErrnoException).code}`);
    if (isUsage) console.error(`${(error as Error).message}\n\n${usage}`);
    else console.error(error instanceof Interrupted ? error.message : error);
    process.exitCode = 2;
  }
}

class Interrupted extends Error {
  readonly exitCode: number;

  constructor(signal: NodeJS.Signals) {
    super(`ended by ${signal}`);
    this.exitCode = 128 + constants.signals[signal];
  }
}

/** The exit code that a shell expects after the signal. Undefined if there was none. */
export function exitCodeOf(interrupted: AbortSignal): number | undefined {
  return (interrupted.reason as Interrupted | undefined)?.exitCode;
}

/** Runs this many copies of `work` at the same time. Rejects only when all have ended. */
export async function inParallel(count: number, work: (copy: number) => Promise<void>): Promise<void> {
  const results = await Promise.allSettled(Array.from({ length: count }, (_, copy) => work(copy)));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** The folder exists until `work` has ended. */
export async function withFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), "quorate-harness-"));
  try {
    return await work(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
