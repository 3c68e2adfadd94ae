/** Runs a tier, some of its steps, or some test files: TIER [WORD...] */
import { runSteps, type Step } from "./steps.ts";
import { chosenTests, TIERS } from "./tiers.ts";

const REPEAT = { quick: undefined, ci: "bash .ci/run", all: "npm run test:all --" };

const [tier, ...words] = process.argv.slice(2) as [keyof typeof TIERS, ...string[]];

function refuse(text: string): never {
  console.error(text);
  process.exit(words.includes("--help") ? 0 : 2);
}

async function chosenSteps(): Promise<Step[]> {
  const steps = TIERS[tier]();
  if (words.length === 0) return steps;
  if (tier === "quick") return [await chosenTests(words).catch(({ message }: Error) => refuse(message))];
  const names = steps.map(({ name }) => name);
  if (words.every((word) => names.includes(word))) return steps.filter(({ name }) => words.includes(name));
  return refuse(`usage: ${REPEAT[tier]} [STEP...]\nThe steps are: ${names.join(", ")}.`);
}

const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupted.abort(signal));
const failed = await runSteps(await chosenSteps(), console.log, interrupted.signal);
if (failed.length > 0) {
  if (REPEAT[tier] !== undefined) console.log(`To repeat them: ${REPEAT[tier]} ${failed.join(" ")}`);
  process.exitCode = 1;
}
