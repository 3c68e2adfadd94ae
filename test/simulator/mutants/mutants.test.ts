import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { bundle, plant, ROOT } from "./bundle.ts";
import type { Mutant } from "./mutant.ts";
import { regressions } from "./regressions.ts";
import { fileOf, judge } from "./scenario.ts";
import { mutants } from "./table.ts";

test("there are enough mutants, each with a name and a reason", () => {
  expect(mutants.length).toBeGreaterThanOrEqual(48);
  expect(new Set(mutants.map(({ name }) => name)).size).toBe(mutants.length);
  for (const { name, from, to, why, seenBy } of mutants) {
    expect(name).toMatch(/^[a-z]+(?:-[a-z]+)*$/);
    expect(from, name).not.toBe(to);
    expect(why.length, name).toBeGreaterThan(20);
    expect(seenBy, name).not.toEqual([]);
  }
});

test("each scenario names a test that CI runs", async () => {
  const scripts = (await readdir(join(ROOT, "test/raft/scripts"))).join().replaceAll("-", " ");
  for (const { name, scenario } of [...mutants, ...regressions]) {
    if (scenario === "harms no data") continue;
    const text = scenario[0] === "raft/scripts" ? scripts : await readFile(join(ROOT, fileOf(scenario)), "utf8");
    expect(text.includes(scenario[1]), `${name}: there is no test ${scenario.join(": ")}`).toBe(true);
  }
});

test("a mutant that a checker of data sees has a scenario", () => {
  const ofData =
    /leader-per-term|log-matching|commit|durability|hash|revisions|linearizability|serializable|permi|store|slices|archive|timelines|branches|second|damaged/;
  const without = mutants.filter(({ scenario, seenBy }) => scenario === "harms no data" && ofData.test(seenBy.join()));
  expect(without.map(({ name }) => name)).toEqual([]);
});

test("a scenario counts only if it passes without its mutant, and fails with it by a check", () => {
  const ending = (error?: string) => [{ name: "test", error }];
  const wrong = ending("AssertionError: expected 1 to be 2");
  expect(judge(ending(), wrong).isFound).toBe(true);
  for (const original of [[], wrong]) expect(judge(original, wrong).isFound).toBe(false);
  for (const mutated of [[], ending(), ending("ReferenceError: a"), ending("Error: Test timed out in 1ms")]) {
    expect(judge(ending(), mutated).isFound).toBe(false);
  }
});

test("the place of each mutant exists exactly once", async () => {
  for (const mutant of [...mutants, ...regressions]) {
    const text = await readFile(join(ROOT, mutant.file), "utf8");
    expect(plant(mutant, text, mutant.file)).not.toBe(text);
  }
});

test("a place that is missing or exists twice is reported", () => {
  const mutant = { name: "m", from: "ab", to: "c" };
  expect(plant(mutant, "xaby", "f.ts")).toBe("xcy");
  expect(() => plant(mutant, "xa", "f.ts")).toThrow("f.ts has no such place");
  expect(() => plant(mutant, "abab", "f.ts")).toThrow("f.ts has this place twice");
});

test("a bundle contains the mutant; a mutant whose file is not imported is reported", async () => {
  await withFolder(async (directory) => {
    const first = mutants[0] as Mutant;
    const path = join(directory, "bundle.cjs");
    const mistake = { ...first, file: "raft/raft.ts", from: "onApplied(raft, input.index)", to: "planted()" };
    await bundle("raft/raft.ts", mistake, path);
    expect(await readFile(path, "utf8")).toContain("planted()");
    await expect(bundle("raft/quorum.ts", first, path)).rejects.toThrow("is no part of");
  });
});
