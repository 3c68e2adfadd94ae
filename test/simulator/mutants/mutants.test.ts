import { execFile } from "node:child_process";
import { cp, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { bundle, plant, ROOT } from "./bundle.ts";
import { hunt } from "./hunt.ts";
import type { Mutant } from "./mutant.ts";
import { ENTRY } from "./run.ts";
import { mutants } from "./table.ts";

const run = promisify(execFile);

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

test("the place of each mutant exists exactly once", async () => {
  for (const mutant of mutants) {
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

test("the source files with the mutants pass the type check", async () => {
  for (const round of await rounds(mutants)) {
    const tree = await mkdtemp(join(tmpdir(), "quorate-planted-"));
    try {
      for (const part of ["proto", "raft", "storage", "src"])
        await cp(join(ROOT, part), join(tree, part), { recursive: true });
      await cp(join(ROOT, "package.json"), join(tree, "package.json"));
      await symlink(join(ROOT, "node_modules"), join(tree, "node_modules"));
      for (const [file, places] of round) {
        let text = await readFile(join(ROOT, file), "utf8");
        for (const { mutant, start, end } of places) text = text.slice(0, start) + mutant.to + text.slice(end);
        await writeFile(join(tree, file), text);
      }
      const config = JSON.parse(await readFile(join(ROOT, "tsconfig.json"), "utf8")) as { compilerOptions: object };
      // A mistake may leave an unused name, which does not matter.
      const compilerOptions = { ...config.compilerOptions, noUnusedLocals: false, noUnusedParameters: false };
      await writeFile(
        join(tree, "tsconfig.json"),
        JSON.stringify({
          compilerOptions,
          include: ["proto", "raft", "storage", "src"],
          exclude: ["src/cli/console/page"],
        }),
      );
      const answer = await run(join(ROOT, "node_modules", ".bin", "tsc"), ["-p", tree]).catch(
        (error: unknown) => error,
      );
      expect((answer as { stdout: string }).stdout).toBe("");
    } finally {
      await rm(tree, { recursive: true, force: true });
    }
  }
});

interface Place {
  readonly mutant: Mutant;
  readonly start: number;
  readonly end: number;
}

/** Groups the mutants so that those of one group do not overlap. In each file, the last one comes first. */
async function rounds(all: readonly Mutant[]): Promise<Map<string, Place[]>[]> {
  const found: Map<string, Place[]>[] = [];
  for (const mutant of all) {
    const { file, from } = mutant;
    const start = (await readFile(join(ROOT, file), "utf8")).indexOf(from);
    const place = { mutant, start, end: start + from.length };
    const isFree = (other: Place): boolean => other.end <= place.start || place.end <= other.start;
    let round = found.find((candidate) => (candidate.get(file) ?? []).every(isFree));
    if (round === undefined) {
      round = new Map();
      found.push(round);
    }
    round.set(
      file,
      [...(round.get(file) ?? []), place].sort((a, b) => b.start - a.start),
    );
  }
  return found;
}

test("a bundle contains the mutant; a mutant whose file is not imported is reported", async () => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-bundle-"));
  try {
    const [first] = mutants;
    const path = join(directory, "bundle.cjs");
    await bundle(
      "raft/raft.ts",
      { ...(first as Mutant), file: "raft/raft.ts", from: "onApplied(raft, input.index)", to: "planted()" },
      path,
    );
    expect(await readFile(path, "utf8")).toContain("planted()");
    await expect(bundle("raft/quorum.ts", first, path)).rejects.toThrow("is no part of");
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});

test("the whole program runs a seed in a bundle", async () => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-bundle-"));
  try {
    const path = join(directory, "bundle.cjs");
    await bundle(ENTRY, undefined, path);
    const { found, seeds } = await hunt(path, (mutants[0] as Mutant).name, [1], new AbortController().signal);
    expect({ found, seeds }).toEqual({ found: undefined, seeds: 1 });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});
