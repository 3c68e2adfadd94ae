import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { runMutants } from "../mutants/run.ts";
import { ARCHIVE_EPISODES, EPISODES } from "./catalog.ts";
import { runSeeds } from "./seeds.ts";

test("seeds with every episode pass", { timeout: 900_000 }, async () => {
  const { failures, checked } = await runSeeds(60);
  expect(failures).toEqual([]);
  expect(EPISODES.filter(({ name }) => !checked[`whole after: ${name}`])).toEqual([]);
});

test("seeds with every episode of the archive pass, and most restores succeed", { timeout: 900_000 }, async () => {
  const { failures, checked } = await runSeeds(12, "--archive");
  expect(failures).toEqual([]);
  expect(ARCHIVE_EPISODES.filter(({ name }) => !checked[`whole after: ${name}`])).toEqual([]);
  // About a third is refused, as while two clusters write to the archive.
  expect(checked["restores compared"]).toBeGreaterThan(Number(checked["restores refused"]));
});

test("a founding by a mere majority is found", { timeout: 400_000 }, async () => {
  const search = { names: ["a-majority-founds"], firstSeed: 1, maxSeeds: 200, triesRecorded: true, records: false };
  const ended = new AbortController().signal;
  expect(await withFolder((folder) => runMutants({ ...search, jobs: 1, ended, folder }))).toBe(true);
});
