/**
 * Reads seeds from stdin, one per line, and runs them. It prints each seed when it begins, and its result as a line of JSON.
 * This file is bundled before it runs, because a loader would slow down long runs. The bundle may contain a mutant.
 *
 *     --twice          also returns the trace hash of a second run
 *     --trace          prints every event instead
 *     --page           returns what the page of the seed shows instead
 *     --join           runs members with --join (joining/)
 *     --archive        the same, and all seeds have an archive
 *     --sites          the same, and all seeds have replicas
 *     --disasters      runs the judge of recoveries (disasters/)
 *     --volumes        runs members on small and shared volumes (volumes/)
 *     --lasting        all seeds have lasting faults (lasting/)
 *     --mutant NAME    directs the plans at this mutant
 *     --released FILE  some members run the version in this bundle
 */

import { writeSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { runDisaster } from "./disasters/run.ts";
import { runJoining } from "./joining/run.ts";
import { drawSites } from "./joining/scene.ts";
import { sometimesWithLastingFaults, withLastingFaults } from "./lasting/plan.ts";
import { joiningMutants } from "./mutants/joining.ts";
import { directed } from "./mutants/mutant.ts";
import { mutantNamed } from "./mutants/table.ts";
import { planWithReleased } from "./program.ts";
import { sometimesWithRareRequests } from "./rare-requests.ts";
import { sometimesWithRoles } from "./roles.ts";
import { type RunOptions, type RunResult, runPlan } from "./run.ts";
import { reportOf } from "./seed-report.ts";
import { sometimesSliced } from "./sliced-entries.ts";
import { sometimesWithSlowLeaders } from "./slow-leader.ts";
import { sometimesWithStrandedLeaders } from "./stranded-leader.ts";
import type { Answer } from "./summary.ts";
import { drawPlan, type Plan } from "./swarm.ts";
import { runVolumes } from "./volumes/run.ts";

const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
const { values } = parseArgs({
  options: {
    twice: flag,
    trace: flag,
    page: flag,
    join: flag,
    archive: flag,
    sites: flag,
    disasters: flag,
    volumes: flag,
    lasting: flag,
    mutant: text,
    released: text,
  },
});
const options: RunOptions = values.released ? { released: createRequire(__filename)(values.released) } : {};
const aimed = joiningMutants.find(({ name }) => name === values.mutant)?.aim;
const aim = values.archive
  ? { archives: true }
  : values.join || values.sites
    ? {}
    : aimed && { archives: false, ...aimed };

function run(plan: Plan, given: RunOptions): Promise<RunResult> {
  const { seed } = plan;
  if (values.disasters) return runDisaster(seed, given);
  if (values.volumes) return runVolumes(seed, given);
  return aim ? runJoining(seed, given, { ...(values.sites && drawSites(seed)), ...aim }) : runPlan(plan, given);
}

function planOf(seed: string): Plan {
  const plan = drawPlan(seed);
  if (values.mutant !== undefined) return directed(mutantNamed(values.mutant), plan);
  if (values.released) return planWithReleased(plan);
  if (values.lasting) return withLastingFaults(plan);
  const aboutLeaders = sometimesWithStrandedLeaders(sometimesWithSlowLeaders(plan));
  const scripted = aboutLeaders === plan ? sometimesWithLastingFaults(plan) : aboutLeaders;
  // A scenario needs a leader that stays, and writes that succeed in time.
  return scripted === plan ? sometimesWithRoles(sometimesWithRareRequests(sometimesSliced(plan))) : scripted;
}

async function answer(plan: Plan): Promise<Answer> {
  const result = await run(plan, options);
  return { result, again: values.twice ? (await run(plan, options)).traceHash : undefined };
}

/** Prints every event, and then the result. */
async function trace(plan: Plan): Promise<void> {
  const { seed, failure, traceHash } = await run(plan, { ...options, onLine: sayNow });
  if (failure === undefined) return console.error(`seed ${seed} passes, trace hash ${traceHash}`);
  console.error(`\nseed ${seed} failed at ${failure.at.toFixed(3)} ms: ${failure.checker}\n${failure.message}`);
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

async function main(): Promise<void> {
  // Ctrl-C reaches every process of a terminal. The parent process ends this one.
  process.on("SIGINT", () => undefined);
  for await (const seed of createInterface({ input: process.stdin })) {
    const plan = planOf(seed.trim());
    if (values.trace) return await trace(plan);
    sayNow(seed);
    sayNow(JSON.stringify(await (values.page ? reportOf(plan, options) : answer(plan))));
  }
}

void main();
