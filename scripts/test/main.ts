/** Runs a tier, some of its suites, or some test files: COMMAND [WORD...] */
import { availableParallelism } from "node:os";
import { runSteps } from "./steps.ts";
import { SUITES } from "./suites.ts";
import { COMMANDS, type Command, stepsOf, UsageError } from "./tiers.ts";

const [command, ...words] = process.argv.slice(2) as [Command, ...string[]];

const steps = await stepsOf(command, words, availableParallelism()).catch((error: unknown) => {
  if (!(error instanceof UsageError)) throw error;
  console.error(error.message);
  return process.exit(words.includes("--help") ? 0 : 2);
});

const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupted.abort(signal));
const failed = await runSteps(steps, console.log, interrupted.signal);
if (failed.length > 0) {
  const suites = failed.filter((name) => name in SUITES);
  if (command !== "quick") console.log(`To repeat them: ${COMMANDS[command].line} ${suites.join(" ")}`);
  process.exitCode = 1;
}
