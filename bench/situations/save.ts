import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withSection } from "../results-page.ts";
import { type Judged, summaryOf } from "./judged.ts";
import { pictureOf } from "./picture.ts";

const fileOf = (name: string): string => join(import.meta.dirname, "..", name);

/** Replaces the saved verdicts, their picture and their section of results.md. */
export function save(all: readonly Judged[]): void {
  const page = withSection(readFileSync(fileOf("results.md"), "utf8"), "situations", `${summaryOf(all)}\n`);
  writeFileSync(fileOf("results.md"), page);
  writeFileSync(fileOf("situations.jsonl"), all.map((judged) => `${JSON.stringify(judged)}\n`).join(""));
  writeFileSync(fileOf("situations.svg"), pictureOf(all));
}
