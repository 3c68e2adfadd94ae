/** Finds the test files that the patterns of suites.ts name. */
import { projectFiles } from "../../test/support/project-files.ts";
import { ISOLATED, SUITES } from "./suites.ts";

export const TEST_FILES = projectFiles(/^test\/.*\.test\.ts$/);

export function matching(patterns: readonly string[] = []): string[] {
  const SYNTAX: Record<string, string> = { ".": "\\.", "*": "[^.]*", "{": "(", ",": "|", "}": ")" };
  const choices = patterns.map((pattern) => [...pattern].map((each) => SYNTAX[each] ?? each).join(""));
  const expression = new RegExp(`^test/(${choices.join("|")})\\.test\\.ts$`);
  return TEST_FILES.filter((file) => expression.test(file));
}

function without(files: readonly string[], patterns: readonly string[]): string[] {
  const excluded = new Set(matching(patterns));
  return files.filter((file) => !excluded.has(file));
}

export function filesOf(name: string): string[] {
  const suite = SUITES[name];
  if (suite === undefined) throw new Error(`no suite has the name ${name}`);
  const named = Object.values(SUITES).flatMap(({ files = [] }) => files);
  return [...matching(suite.files), ...(suite.rest === undefined ? [] : without(matching([suite.rest]), named))];
}

/** The unit tests that share processes. */
export const SHARING = without(matching(["*"]), ISOLATED);
