import { runScript } from "../joining/run.ts";
import { drawSetup } from "../joining/scene.ts";
import type { RunOptions, RunResult } from "../run.ts";
import { type Disaster, describeDisaster, drawDisaster, votersOf } from "./disaster.ts";
import { judge, type Outcome } from "./judge.ts";
import { Failure } from "./machines.ts";
import { namesOf } from "./mistakes.ts";
import { SimulatedSite } from "./simulated-site.ts";

/** Runs the judge in the simulator. The seed also gives the speeds of disks, clocks and links. */
export function runDisaster(
  seed: string,
  options: RunOptions = {},
  disaster: Disaster = drawDisaster(seed),
): Promise<RunResult> {
  let outcome: Outcome | undefined;
  const voters = votersOf(disaster).length;
  const sizes = { founders: voters, members: voters, replicas: disaster.members.length - voters };
  return runScript(seed, options, {
    setup: { ...drawSetup(seed), ...sizes },
    async play(stage) {
      try {
        outcome = await judge(new SimulatedSite(stage, disaster), disaster);
        stage.world.finish();
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        stage.fail(error.checker, error.message);
      }
    },
    summarize: () => ({
      faultyMs: 0,
      operations: { put: outcome?.writes ?? 0 },
      checked: outcome ? checksOf(disaster, outcome) : {},
      plan: describeDisaster(disaster),
      steps: outcome?.steps.length,
    }),
  });
}

function checksOf({ members, mistakes, partitioned }: Disaster, outcome: Outcome): Record<string, number> {
  const { steps, lostWrites, hasGivenUpWrites, namedLosses } = outcome;
  const names = [
    ...members.map(({ condition }) => `recovered with a member: ${condition}`),
    ...mistakes.flatMap(namesOf).map((name) => `recovered after a mistake: ${name}`),
    ...steps.flatMap((step) => /run (\S+)/.exec(step)?.[1] ?? []).map((command) => `recovered with ${command}`),
    ...(partitioned.length > 0 ? ["recovered after a partition"] : []),
    ...(namedLosses > 0 ? ["recovered after a question"] : []),
    ...(hasGivenUpWrites ? ["recovered without writes that a source had"] : []),
    lostWrites > 0 ? "recovered without some writes" : "recovered with all writes",
  ];
  return Object.fromEntries(names.map((name) => [name, 1]));
}
