import { execFile } from "node:child_process";
import { cp, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { ROOT } from "./bundle.ts";
import type { Mutant } from "./mutant.ts";
import { mutants } from "./table.ts";

const run = promisify(execFile);

test("the source files with the mutants pass the type check", async () => {
  for (const round of await rounds(mutants)) {
    await withFolder(async (tree) => {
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
      const include = ["proto", "raft", "storage", "src"];
      await writeFile(
        join(tree, "tsconfig.json"),
        JSON.stringify({ compilerOptions, include, exclude: ["src/tools/console/page"] }),
      );
      const answer = await run(join(ROOT, "node_modules", ".bin", "tsc"), ["-p", tree]).catch(
        (error: unknown) => error,
      );
      expect((answer as { stdout: string }).stdout).toBe("");
    });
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
    const round = found.find((candidate) => (candidate.get(file) ?? []).every(isFree)) ?? new Map<string, Place[]>();
    if (!found.includes(round)) found.push(round);
    const places = [...(round.get(file) ?? []), place].sort((a, b) => b.start - a.start);
    round.set(file, places);
  }
  return found;
}
