import { existsSync, readFileSync, writeFileSync } from "node:fs";

/**
 * Writes a generated file, whose path is relative to the root. With --check, only fails if it is out of date. An unchanged file
 * keeps its time, so that it causes no build.
 */
export function writeGenerated(file: string, text: string): void {
  const path = new URL(`../../${file}`, import.meta.url);
  if (existsSync(path) && readFileSync(path, "utf8") === text) return;
  if (process.argv.includes("--check")) {
    console.error(`${file} is out of date: run npm run generate`);
    process.exitCode = 1;
  } else writeFileSync(path, text);
}
