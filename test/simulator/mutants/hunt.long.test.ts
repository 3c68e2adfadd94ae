import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { runMutants } from "./run.ts";

test("a search finds a mutant with a seed that passes without it", async () => {
  const search = { names: ["log-reads-the-clock"], firstSeed: 1, maxSeeds: 3, triesRecorded: true, records: false };
  const ended = new AbortController().signal;
  expect(await withFolder((folder) => runMutants({ ...search, jobs: 1, ended, folder }))).toBe(true);
});
