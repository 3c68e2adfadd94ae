import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mutants } from "./table.ts";

/** Written by `npm run simulate -- --mutants --record`. Git ignores it, because most changes of the product change what a seed does. */
const FILE = join(import.meta.dirname, "seeds.json");

/** The seed that found each mutant, by its name. */
function recordedSeeds(): Record<string, number> {
  return existsSync(FILE) ? JSON.parse(readFileSync(FILE, "utf8")) : {};
}

export function recordSeed(mutant: string, seed: number): void {
  const names = mutants.map(({ name }) => name).sort();
  writeFileSync(FILE, `${JSON.stringify({ ...recordedSeeds(), [mutant]: seed }, names, 2)}\n`);
}

/** The seed of this mutant, and then those of the others: their plans are short and find much. */
export function promisingSeeds(mutant: string): number[] {
  const recorded = recordedSeeds();
  const seeds = Object.values(recorded);
  const finds = (seed: number): number => seeds.filter((other) => other === seed).length;
  const ranked = [...new Set(seeds)].sort((a, b) => finds(b) - finds(a));
  const own = recorded[mutant];
  return own === undefined ? ranked : [own, ...ranked.filter((seed) => seed !== own)];
}
