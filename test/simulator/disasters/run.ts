import type { Violation } from "../history.ts";
import { createStage } from "../joining/run.ts";
import { drawSetup } from "../joining/scene.ts";
import type { RunOptions, RunResult } from "../run.ts";
import { textOf } from "../supervisor.ts";
import { World } from "../world.ts";
import { type Disaster, describeDisaster, drawDisaster, votersOf } from "./disaster.ts";
import { judge, type Outcome } from "./judge.ts";
import { Failure } from "./machines.ts";
import { SimulatedSite } from "./simulated-site.ts";

/** Runs the judge in the simulator. The seed also gives the speeds of disks, clocks and links. */
export async function runDisaster(
  seed: string,
  { onLine }: RunOptions = {},
  disaster: Disaster = drawDisaster(seed),
): Promise<RunResult> {
  const before = process.cpuUsage();
  let failure: Violation | undefined;
  let outcome: Outcome | undefined;
  const fail = (checker: string, message: string): void => {
    failure ??= { checker, message, at: world.now };
    world.finish();
  };
  const world: World = new World((owner, error) => fail("uncaught", `${owner?.name ?? "world"}: ${textOf(error)}`));
  world.trace.onLine = onLine;
  const voters = votersOf(disaster).length;
  const sizes = { founders: voters, members: voters, replicas: disaster.members.length - voters };
  const stage = createStage(seed, { ...drawSetup(seed), ...sizes }, world, fail);
  const play = async (): Promise<void> => {
    try {
      outcome = await judge(new SimulatedSite(stage, disaster), disaster);
      world.finish();
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      fail(error.checker, error.message);
    }
  };
  world.schedule(undefined, 0, "begin", () => void play());
  await world.run();
  const { user, system } = process.cpuUsage(before);
  return {
    seed,
    traceHash: world.trace.hash,
    simulatedMs: world.now,
    faultyMs: 0,
    cpuMs: (user + system) / 1_000,
    events: world.events,
    operations: { put: outcome?.writes ?? 0 },
    checked: outcome ? checksOf(disaster, outcome) : {},
    faults: stage.counts.counts,
    failure,
    plan: describeDisaster(disaster),
    lastLines: world.trace.lastLines,
    steps: outcome?.steps.length,
  };
}

function checksOf({ members }: Disaster, outcome: Outcome): Record<string, number> {
  const { steps, lostWrites, hasGivenUpWrites, namedLosses } = outcome;
  const names = [
    ...members.map(({ condition }) => `recovered with a member: ${condition}`),
    ...steps.flatMap((step) => /run (\S+)/.exec(step)?.[1] ?? []).map((command) => `recovered with ${command}`),
    ...(namedLosses > 0 ? ["recovered after a question"] : []),
    ...(hasGivenUpWrites ? ["recovered without writes that a source had"] : []),
    lostWrites > 0 ? "recovered without some writes" : "recovered with all writes",
  ];
  return Object.fromEntries(names.map((name) => [name, 1]));
}
