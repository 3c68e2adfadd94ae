import type { Violation } from "../history.ts";
import { WorkerFailure, WorkerProcess } from "../worker-process.ts";

export type Finding = Omit<Violation, "at">;

export interface Hunt {
  /** The first seed that failed, and its violation. */
  found: { readonly seed: number; readonly finding: Finding } | undefined;
  /** The number of seeds, including the failed one. */
  seeds: number;
  simulatedMs: number;
}

/** A seed takes seconds. If one takes this long, a member blocks the event loop. */
const HANG_MS = 180_000;

/**
 * Runs a bundle of worker.ts over the seeds, with plans for the mutant, until one fails. If `ended` is aborted, the result
 * is meaningless.
 */
export async function hunt(file: string, mutant: string, list: readonly number[], ended: AbortSignal): Promise<Hunt> {
  // A mutant may use memory without limit. A search prints no stack traces, and source maps take time.
  const worker = new WorkerProcess(
    ["--max-old-space-size=1500", "--no-enable-source-maps", file, `--mutant=${mutant}`],
    ended,
  );
  const hunted: Hunt = { found: undefined, seeds: 0, simulatedMs: 0 };
  for (const seed of list) {
    const answer = await worker.run(String(seed), HANG_MS);
    if (answer instanceof WorkerFailure && answer.checker === "start" && !ended.aborted) throw answer;
    const { failure, simulatedMs } =
      answer instanceof WorkerFailure ? { failure: answer, simulatedMs: 0 } : answer.result;
    hunted.seeds++;
    hunted.simulatedMs += simulatedMs;
    hunted.found = failure && { seed, finding: failure };
    if (failure !== undefined) break;
  }
  worker.end();
  return hunted;
}
