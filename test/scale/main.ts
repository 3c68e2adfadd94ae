import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { NO_CONTROL_GROUPS, parentGroup } from "../support/control-group.ts";
import { exitCodeOf, runProgram, UsageError, wholeNumber } from "../support/harness.ts";
import { CONDITION_NAMES, drawPlan, type Plan, SHAPE_NAMES } from "./plan.ts";
import { Round, type RoundOptions } from "./round.ts";
import { Stage } from "./stage.ts";

const USAGE = `usage: node scripts/test/scale.mjs [--minutes N | --rounds N] [--seed N] [--shape NAME,...] [--with NAME,...] [--percent N] [--patient] [--verbose]

Fills three members in control groups of 256 MiB or 2 GiB, and sends them every kind of request (test/scale/README.md).

  --minutes N   begins new rounds for this long
  --rounds N    runs this many rounds (default 1)
  --seed N      the seed of the first round (default random). Odd seeds have authentication
  --shape NAME  replaces the shapes of the seed: ${SHAPE_NAMES.join(", ")}
  --with NAME   replaces the conditions of the seed: ${CONDITION_NAMES.join(", ")}, or none
  --percent N   fills each shape to this part of its usual size (default 100)
  --patient     uses an election timeout of 5 s, so that a busy machine causes no election
  --verbose     prints every request

The exit code is 1 if a round fails, and 2 if the test cannot run.`;

function namesIn<Name extends string>(
  list: string | undefined,
  kind: string,
  known: readonly Name[],
): Name[] | undefined {
  return list?.split(",").map((text) => {
    const name = known.find((each) => each === text);
    if (name === undefined) throw new UsageError(`there is no ${kind} "${text}"`);
    return name;
  });
}

function describeCounts(names: readonly string[], drawn: readonly string[]): string {
  return names.map((name) => `${name} ${drawn.filter((each) => each === name).length}`).join(", ");
}

/** Prints each failure at once. An election or a lost lease does not end the round, because its state was expensive. */
async function passes(plan: Plan, options: RoundOptions, interrupted: AbortSignal): Promise<boolean> {
  let hasFailed = false;
  const fail = (...lines: string[]): void => {
    hasFailed = true;
    if (!interrupted.aborted) console.log([`  FAILED during ${round.activity}`, ...lines].join("\n    "));
  };
  const stage = await Stage.create(plan.conditions, options.isPatient, fail);
  const round = new Round(plan, stage, options);
  // The next call of the round then fails.
  interrupted.onabort = () => {
    for (const client of stage.cluster.clients) client.close();
  };
  try {
    await round.run();
  } catch (error) {
    fail(...stage.deaths(), ...(error as Error).message.split("\n"));
  } finally {
    await stage.destroy();
  }
  return !hasFailed;
}

await runProgram(USAGE, async (interrupted) => {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    options: {
      minutes: text,
      rounds: text,
      seed: text,
      shape: text,
      with: text,
      percent: text,
      patient: { type: "boolean" },
      verbose: { type: "boolean" },
    },
  });
  if (values.minutes !== undefined && values.rounds !== undefined)
    throw new UsageError("give --minutes or --rounds, not both");
  const end = values.minutes === undefined ? Infinity : Date.now() + 60_000 * wholeNumber("minutes", values.minutes);
  const rounds = values.minutes === undefined ? wholeNumber("rounds", values.rounds ?? "1") : Infinity;
  const first = values.seed === undefined ? randomInt(1e9) : wholeNumber("seed", values.seed, 0);
  const percent = wholeNumber("percent", values.percent ?? "100");
  if (percent > 100) throw new UsageError(`--percent must be at most 100, not ${percent}`);
  const shapes = namesIn(values.shape, "shape", SHAPE_NAMES);
  const conditions = values.with === "none" ? [] : namesIn(values.with, "condition", CONDITION_NAMES);
  if (parentGroup() === undefined) throw new UsageError(NO_CONTROL_GROUPS);

  const options = { size: percent / 100, isPatient: values.patient === true, isVerbose: values.verbose === true };
  const repeats: string[] = [];
  const drawn: string[] = [];
  let done = 0;
  for (; done < rounds && Date.now() < end; done++) {
    const plan = { ...drawPlan(first + done, conditions), ...(shapes && { shapes }) };
    const names = [...plan.shapes, ...plan.conditions];
    const title = `seed ${plan.seed}: ${names.join(", ")}, ${plan.hasAuth ? "with" : "without"} authentication`;
    console.log(title);
    const startedAt = Date.now();
    const hasPassed = await passes(plan, options, interrupted);
    if (interrupted.aborted) break;
    drawn.push(...names);
    if (hasPassed) console.log(`  passed in ${Math.round((Date.now() - startedAt) / 1_000)} s`);
    else {
      const choices = `--shape ${plan.shapes} --with ${plan.conditions.join() || "none"}${values.patient ? " --patient" : ""}`;
      repeats.push(`  node scripts/test/scale.mjs --seed ${plan.seed} ${choices} --percent ${percent} --verbose`);
      console.log(`FAILED ${title}\n${repeats.at(-1)}`);
    }
  }
  console.log(`\nshapes: ${describeCounts(SHAPE_NAMES, drawn)}\nconditions: ${describeCounts(CONDITION_NAMES, drawn)}`);
  console.log([`${done - repeats.length} of ${done} rounds passed`, ...repeats].join("\n"));
  return exitCodeOf(interrupted) ?? Number(repeats.length > 0);
});
