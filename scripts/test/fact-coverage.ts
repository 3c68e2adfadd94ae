import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const LIST = "docs/facts.md";

/** A fact of the list, and the tests that name it, as "file: name". */
export interface FactCoverage {
  readonly id: string;
  readonly about: string;
  /** The part of the fact without a test, and the reason. Empty if tests cover all of it. */
  readonly untested: string;
  readonly tests: readonly string[];
}

/** Whether the fact has neither a test nor a reason. */
export function isOpen({ tests, untested }: FactCoverage): boolean {
  return tests.length === 0 && untested === "";
}

export function factCoverage(): FactCoverage[] {
  const testsOf = new Map<string, string[]>();
  for (const { file, source } of testFiles()) {
    for (const name of testNames(source)) {
      for (const id of new Set(factIds(name))) {
        testsOf.set(id, [...(testsOf.get(id) ?? []), `${file}: ${name}`]);
      }
    }
  }
  const rows = readFileSync(join(root, LIST), "utf8").matchAll(
    /^- \*\*([A-Z]+-\d+)\*\* (.*?)(?: Not tested: (.*)\.)?$/gm,
  );
  return [...rows].map(([, id = "", about = "", untested = ""]) => ({
    id,
    about,
    untested,
    tests: testsOf.get(id) ?? [],
  }));
}

export function testFiles(): { readonly file: string; readonly source: string }[] {
  return readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => ({ file: `test/${name}`, source: readFileSync(join(root, "test", name), "utf8") }));
}

/** Returns the names of tests and groups of tests. Skipped and planned ones are ignored. */
export function testNames(source: string): string[] {
  const calls = source.matchAll(
    /^[ \t]*(?:test|it|describe)(?:\.concurrent)?(?!\.(?:skip|todo)\()(?:\.[\s\S]*?\))?\(\s*(["`'])((?:\\.|(?!\1)[^\\])*)\1/gm,
  );
  return [...calls].map(([, , name = ""]) => name);
}

/** Returns the ids as they are written: "W-3 to W-6" contains two. */
export function factIds(text: string): string[] {
  return [...text.matchAll(/\b[A-Z]{1,2}-\d+\b/g)].map(([id]) => id);
}

export interface NumberingDifference {
  /** Ids of the text that are not in the list. */
  readonly unlisted: readonly string[];
  /** Ids of the list that are not in the text. */
  readonly unknown: readonly string[];
  /** Sections of the text that the list does not contain. */
  readonly elsewhere: readonly string[];
}

/** Compares the ids of a list with those of a text in which a fact begins with "- ID " on a new line. */
export function compareNumbering(listed: readonly string[], text: string): NumberingDifference {
  const theirs = [...text.matchAll(/^- ([A-Z]+-\d+)\b/gm)].map(([, id = ""]) => id);
  const sections = new Set(listed.map(sectionOf));
  return {
    unlisted: theirs.filter((id) => sections.has(sectionOf(id)) && !listed.includes(id)),
    unknown: listed.filter((id) => !theirs.includes(id)),
    elsewhere: [...new Set(theirs.map(sectionOf))].filter((section) => !sections.has(section)),
  };
}

export function sectionOf(id: string): string {
  return id.replace(/-\d+$/, "");
}
