/**
 * Reads seeds from stdin, one per line, runs them, and writes each result as a line of JSON. With `--trace`, it prints
 * every event instead. With `--released FILE`, some members run the version in that bundle. This file is bundled before it runs (bundle.ts), because a loader would slow down long runs.
 */
import { writeSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { planWithReleased, type ReleasedProgram } from "./program.ts";
import { type RunOptions, type RunResult, runPlan } from "./run.ts";
import { sometimesWithSlowLeaders } from "./slow-leader.ts";
import type { Answer } from "./summary.ts";
import { drawPlan } from "./swarm.ts";

type Released = ReleasedProgram | undefined;

function run(seed: string, released: Released, options: RunOptions = {}): Promise<RunResult> {
  const plan = drawPlan(seed);
  if (released === undefined) return runPlan(sometimesWithSlowLeaders(plan), options);
  return runPlan(planWithReleased(plan), { ...options, released });
}

async function answer(seed: string, isTwice: boolean, released: Released): Promise<Answer> {
  const result = await run(seed, released);
  if (!isTwice) return { result, again: undefined };
  const { traceHash } = await run(seed, released);
  return { result, again: traceHash };
}

/** Prints every event, and then the result. */
async function trace(seed: string, released: Released): Promise<void> {
  const { failure, traceHash } = await run(seed, released, { onLine: sayNow });
  if (failure === undefined) {
    process.stderr.write(`seed ${seed} passes, trace hash ${traceHash}\n`);
    return;
  }
  const { at, checker, message } = failure;
  process.stderr.write(`\nseed ${seed} failed at ${at.toFixed(3)} ms: ${checker}\n${message}\n`);
  process.exitCode = 1;
}

/** Streams are disabled while simulated code runs. */
function sayNow(line: string): void {
  const bytes = Buffer.from(`${line}\n`);
  for (let at = 0; at < bytes.length; ) {
    try {
      at += writeSync(1, bytes, at);
    } catch (error) {
      // The pipe is full, because its reader is slow.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
    }
  }
}

async function main(words: readonly string[]): Promise<void> {
  const isTwice = words.includes("--twice");
  const isTrace = words.includes("--trace");
  const releasedAt = words.indexOf("--released");
  const released: Released = releasedAt < 0 ? undefined : createRequire(__filename)(words[releasedAt + 1] as string);
  // Ctrl-C reaches every process of a terminal. The parent process ends this one.
  process.on("SIGINT", () => undefined);
  for await (const line of createInterface({ input: process.stdin })) {
    const seed = line.trim();
    if (isTrace) await trace(seed, released);
    else process.stdout.write(`${JSON.stringify(await answer(seed, isTwice, released))}\n`);
  }
}

main(process.argv.slice(2)).catch((error: unknown) => {
  process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`);
  process.exitCode = 1;
});
