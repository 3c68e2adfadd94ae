import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { ROOT } from "./bundle.ts";

const WORDS = ["--import", "tsx", "test/simulator/main.ts", "--jobs=1", "--mutants"];
const simulate = (...words: string[]) => promisify(execFile)(process.execPath, [...WORDS, ...words], { cwd: ROOT });

test("a mutant is found by its scenario", async () => {
  const { stdout } = await simulate("commits-older-terms-by-count");
  expect(stdout).toMatch(/"figure 8 of the paper": .* expect commit/);
});

test("with --from, a search finds mutants with seeds that pass without them", async () => {
  const { stdout } = await simulate("log-reads-the-clock", "a-majority-bootstraps", "--from=1");
  expect(stdout).toMatch(/a-majority-bootstraps: \d+ seeds, seed \d+, (timelines|branches)/);
  expect(stdout).toContain("2 of 2 mutants found");
});
