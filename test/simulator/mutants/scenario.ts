import { existsSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./bundle.ts";
import type { Scenario } from "./mutant.ts";
import type { TestOutcome } from "./test-runner.ts";

export interface Verdict {
  readonly isFound: boolean;
  readonly text: string;
}

/** These errors show a broken mutant or a slow machine, and not the consequence of a mistake. */
const OTHER_REASONS = /ReferenceError|TypeError|SyntaxError|(Test|Hook) timed out/;

/** Returns the path from the root. Throws unless CI runs the file. */
export function fileOf([stem]: Scenario): string {
  const file = [`test/${stem}.test.ts`, `test/${stem}.ci.test.ts`].find((each) => existsSync(join(ROOT, each)));
  if (file === undefined) throw new Error(`test/${stem} is neither a unit test nor a test of CI`);
  return file;
}

/** Compares the tests of a scenario without and with its mistake. */
export function judge(original: readonly TestOutcome[], mutated: readonly TestOutcome[]): Verdict {
  const missed = (text: string): Verdict => ({ isFound: false, text });
  if (original.length === 0) return missed("NO TEST has the name of its scenario");
  const broken = original.find(({ error }) => error !== undefined);
  if (broken !== undefined) return missed(`FAILS without the mutant, too: ${describe(broken)}`);
  const failed = mutated.find(({ error }) => error !== undefined);
  if (failed?.error === undefined) return missed("SURVIVED its scenario");
  if (OTHER_REASONS.test(failed.error)) return missed(`FAILS for another reason: ${describe(failed)}`);
  return { isFound: true, text: describe(failed) };
}

function describe({ name, error = "" }: TestOutcome): string {
  return `"${name}": ${error.split("\n")[0]?.slice(0, 200)}`;
}
