/**
 * The code blocks of the manual, and the proof that tests run them:
 *
 * 1. A test file takes each block with `block` and a literal text, and ends with the line `LAST_LINE`.
 * 2. test/docs.test.ts reads these calls, and fails for a block of commands that no such file takes.
 * 3. The last line adds a test, which fails unless each command of these blocks has succeeded in that file.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { root } from "../support/cluster.ts";
import { projectFiles } from "../support/project-files.ts";

export const LAST_LINE = "\ntestThatBlocksRan(import.meta.url);\n";

const BLOCKS = projectFiles(/^(README|docs\/.*)\.md$/)
  .flatMap((page) => [...readFileSync(join(root, page), "utf8").matchAll(/^( *)```(\w*).*\n([\s\S]*?)\n *```$/gm)])
  .map(([, indent, language = "", lines = ""]) => ({
    language: language.replace(/^(bash|shell|console)$/, "sh"),
    text: lines.replaceAll(new RegExp(`^${indent}`, "gm"), ""),
  }));

/** Returns the different blocks of a language, without the indentation of lists. */
export function blocksIn(language: string): string[] {
  return [...new Set(BLOCKS.filter((one) => one.language === language).map(({ text }) => text))];
}

/** Returns the block that is equal to `part`, or else the only one that contains it. */
export function block(part: string, language = "sh"): string {
  const found = blocksIn(language).filter((text) => text.includes(part));
  if (found.includes(part)) return part;
  if (found.length !== 1) throw new Error(`${found.length} blocks of the manual contain "${part}"; expected one`);
  return found[0] as string;
}

/** Returns the commands of a block, each in one line and without comments. */
export function commandsOf(text: string): string[] {
  const lines = text.replaceAll(/\\\n */g, "").split("\n");
  return lines.map((line) => line.replace(/(^| +)# .*/, "")).filter((line) => line !== "");
}

/** Returns the blocks of commands that the source of a test file takes. */
export function blocksTakenBy(source: string): string[] {
  const calls = source.matchAll(/\bblock\(\s*("[^"]+"|'[^']+'),?\s*\)/g);
  return [...calls].map(([, literal = ""]) => block(literal.slice(1, -1).replaceAll("\\n", "\n")));
}

const succeeded = new Set<string>();

/** Runs commands with `execute`, which must reject if they fail, and records their success. */
export async function runRecorded<T>(text: string, execute: (text: string) => Promise<T>): Promise<T> {
  const result = await execute(text);
  for (const command of commandsOf(text)) succeeded.add(command);
  return result;
}

export function testThatBlocksRan(fileUrl: string): void {
  test("each command that this file takes from the manual has succeeded", () => {
    const commands = blocksTakenBy(readFileSync(fileURLToPath(fileUrl), "utf8")).flatMap(commandsOf);
    expect(commands.filter((command) => !succeeded.has(command))).toEqual([]);
  });
}
