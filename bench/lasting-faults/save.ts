import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readLines } from "../../test/chaos/events.ts";
import { ROWS } from "../../test/chaos/lasting/rows.ts";
import { find, type Measured, SYSTEMS } from "./measured.ts";
import { pictureOf } from "./picture.ts";

const RESULTS = join(import.meta.dirname, "../lasting-faults.jsonl");
const PICTURE = join(import.meta.dirname, "../lasting-faults.svg");

/** Replaces these rows in the saved results, and draws the picture again. Returns all saved rows. */
export function save(fresh: readonly Measured[]): Measured[] {
  const known = [...fresh, ...readLines<Measured>(RESULTS)];
  const all = SYSTEMS.flatMap((system) => ROWS.flatMap((row) => find(known, system, row) ?? []));
  writeFileSync(RESULTS, all.map((measured) => `${JSON.stringify(measured)}\n`).join(""));
  writeFileSync(PICTURE, pictureOf(all));
  return all;
}
