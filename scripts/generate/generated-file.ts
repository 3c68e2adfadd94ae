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

/** Replaces the text between the marks of `part` in a page whose other text is written by hand. */
export function writeGeneratedPart(page: string, part: string, text: string): void {
  const [start, end] = [`<!-- ${part}: written by npm run generate -->\n`, `<!-- end of ${part} -->`];
  const before = readFileSync(new URL(`../../${page}`, import.meta.url), "utf8");
  const [from, to] = [before.indexOf(start), before.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`${page} has no marks for the ${part}`);
  writeGenerated(page, before.slice(0, from + start.length) + text + before.slice(to));
}
