import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { bundle, plant, ROOT } from "./bundle.ts";
import type { Mutant } from "./mutant.ts";
import { regressions } from "./regressions.ts";
import { recordedSeeds } from "./seeds.ts";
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

test("each mutant has a seed: npm run simulate -- --mutants NAME --record", () => {
  expect(Object.keys(recordedSeeds())).toEqual(mutants.map(({ name }) => name).sort());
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
