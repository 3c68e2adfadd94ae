import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { NO_CONTROL_GROUPS, parentGroup } from "../support/control-group.ts";
import { exitCodeOf, runProgram, UsageError, wholeNumber } from "../support/harness.ts";
import { drawPlan, type Plan, SHAPE_NAMES, type ShapeName } from "./plan.ts";
import { Round, type RoundOptions } from "./round.ts";
import { Stage } from "./stage.ts";

const USAGE = `usage: npm run shapes -- [--minutes N | --rounds N] [--seed N] [--shape NAME,...] [--percent N] [--verbose]

Fills three members in control groups of 256 MiB, and sends them every kind of request (docs/stress.md).

  --minutes N   begins new rounds for this long
  --rounds N    runs this many rounds (default 1)
  --seed N      the seed of the first round (default random). Odd seeds have authentication
  --shape NAME  replaces the shapes of the seed: ${SHAPE_NAMES.join(", ")}
  --percent N   fills each shape to this part of its usual size (default 100)
  --verbose     prints every request

The exit code is 1 if a round fails, and 2 if the test cannot run.`;

function shapeNamed(name: string): ShapeName {
  const shape = SHAPE_NAMES.find((known) => known === name);
  if (shape === undefined) throw new UsageError(`there is no shape "${name}"`);
  return shape;
}

/** Returns what has gone wrong, or undefined. */
async function failureOf(plan: Plan, options: RoundOptions, interrupted: AbortSignal): Promise<string | undefined> {
  const stage = await Stage.create();
  const round = new Round(plan, stage, options);
  // The next call of the round then fails.
  interrupted.onabort = () => {
    for (const client of stage.cluster.clients) client.close();
  };
  try {
    await round.run();
    return undefined;
  } catch (error) {
    return [`during ${round.activity}`, ...stage.deaths(), (error as Error).message].join("\n");
  } finally {
    await stage.destroy();
  }
}

await runProgram(USAGE, async (interrupted) => {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    options: { minutes: text, rounds: text, seed: text, shape: text, percent: text, verbose: { type: "boolean" } },
  });
  if (values.minutes !== undefined && values.rounds !== undefined)
    throw new UsageError("give --minutes or --rounds, not both");
  const end = values.minutes === undefined ? Infinity : Date.now() + 60_000 * wholeNumber("minutes", values.minutes);
  const rounds = values.minutes === undefined ? wholeNumber("rounds", values.rounds ?? "1") : Infinity;
  const first = values.seed === undefined ? randomInt(1e9) : wholeNumber("seed", values.seed, 0);
  const percent = wholeNumber("percent", values.percent ?? "100");
  if (percent > 100) throw new UsageError(`--percent must be at most 100, not ${percent}`);
  const shapes = values.shape?.split(",").map(shapeNamed);
  if (parentGroup() === undefined) throw new UsageError(NO_CONTROL_GROUPS);

  const repeats: string[] = [];
  let done = 0;
  for (; done < rounds && Date.now() < end; done++) {
    const plan = { ...drawPlan(first + done), ...(shapes && { shapes }) };
    const title = `seed ${plan.seed}: ${plan.shapes.join(", ")}, ${plan.hasAuth ? "with" : "without"} authentication`;
    console.log(title);
    const startedAt = Date.now();
    const failure = await failureOf(plan, { size: percent / 100, isVerbose: values.verbose === true }, interrupted);
    if (interrupted.aborted) break;
    if (failure === undefined) console.log(`  passed in ${Math.round((Date.now() - startedAt) / 1_000)} s`);
    else {
      repeats.push(`  npm run shapes -- --seed ${plan.seed} --shape ${plan.shapes} --percent ${percent} --verbose`);
      console.log(`FAILED ${title}\n${failure}\n${repeats.at(-1)}`);
    }
  }
  console.log([`\n${done - repeats.length} of ${done} rounds passed`, ...repeats].join("\n"));
  return exitCodeOf(interrupted) ?? Number(repeats.length > 0);
});
