/** Turns a command line into the steps that run its suites. */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { projectFiles } from "../../test/support/project-files.ts";
import { toolsOf } from "./file-tools.ts";
import type { Step } from "./steps.ts";
import { filesOf, TEST_FILES } from "./suite-files.ts";
import { ALL_CORES, SUITES, type Suite, type Tier } from "./suites.ts";

export const COMMANDS = {
  quick: { line: "npm test --", tiers: ["quick"] },
  ci: { line: "bash .ci/run", tiers: ["quick", "ci"] },
  all: { line: "npm run test:all --", tiers: ["quick", "ci", "all"] },
  release: { line: "npm run test:release --", tiers: ["release"] },
  soak: { line: "npm run soak --", tiers: ["soak"] },
} satisfies Record<string, { line: string; tiers: Tier[] }>;
export type Command = keyof typeof COMMANDS;

export class UsageError extends Error {}

const SOAK_MINUTES = 60;
const VITEST = ["node", "node_modules/vitest/vitest.mjs", "run"] as const;
/** Without the flag, vitest would prepare all projects of its configuration, which takes a quarter of its start. */
const LONG_VITEST = [...VITEST, "--project=long"] as const;
/** On a busy core, such a process still gets enough time to stay within the timeouts of its tests. */
const LOW_PRIORITY = ["nice", "-n", "10"] as const;
export const BUILD: Step = {
  name: "build",
  command: ["node", "--input-type=module", "-e", 'import { build } from "./scripts/ensure.mjs"; build()'],
  cores: ALL_CORES,
  isNeeded: true,
};
/** From this step on, `node` is the one that ships. */
const BUILD_AS_SHIPPED: Step = { ...BUILD, tools: ["shipped node"] };

const suitesOf = (tiers: readonly Tier[]): string[] =>
  Object.entries(SUITES).flatMap(([name, { tier }]) => (tiers.includes(tier) ? name : []));

/** bin/quorate is also JavaScript, and bin/container.sh reads a variable through `eval`. */
const shellScripts = (): string[] =>
  projectFiles(/\.sh$|(^|\/)[^./]+$/).filter(
    (file) =>
      !/^bin\/(quorate|container\.sh)$/.test(file) &&
      /^#!.*sh\n/.test(readFileSync(new URL(`../../${file}`, import.meta.url), "utf8")),
  );

const workers = (machine: number, coresOfEach: number) => ({
  TEST_WORKERS: `${Math.max(1, Math.floor(machine / coresOfEach))}`,
});

function stepsOfSuite(name: string, suite: Suite, files: string[], machine: number, minutes: number): Step[] {
  const { tools = [], cores, share = 0 } = suite;
  if (suite.command !== undefined) {
    const values: Record<string, () => string | string[]> = {
      npm: () => ["npm", "--silent"],
      FILES: () => files,
      CORES: () => `${Math.min(cores, machine)}`,
      MINUTES: () => `${Math.max(1, Math.round(minutes * share))}`,
      SCRIPTS: shellScripts,
    };
    const [program = "", ...words] = suite.command.split(" ").flatMap((word) => values[word]?.() ?? word);
    return [{ name, tools, cores, command: [program, ...words] }];
  }
  const vitest = suite.isUnit ? VITEST : LONG_VITEST;
  const step = {
    name,
    tools: [...new Set(files.flatMap((file) => toolsOf(file, tools)))],
    env: workers(machine, cores),
  };
  if (suite.isBackground) return [{ ...step, cores: 0, command: [...LOW_PRIORITY, ...vitest, ...files] }];
  return [{ ...step, cores: ALL_CORES, allowsBackground: cores === 1, command: [...vitest, ...files] }];
}

/** `names` are those of suites and of single files. */
function stepsOfSuites(names: readonly string[], machine: number, minutes = SOAK_MINUTES): Step[] {
  const [atHand, shipped] = [[BUILD], [BUILD_AS_SHIPPED]];
  for (const [name, suite] of Object.entries(SUITES)) {
    const files = filesOf(name).filter((file) => names.includes(name) || names.includes(file));
    if (!names.includes(name) && files.length === 0) continue;
    (suite.isUnit || suite.tier === "quick" ? atHand : shipped).push(
      ...stepsOfSuite(name, suite, files, machine, minutes),
    );
  }
  return [atHand, shipped].filter((steps) => steps.length > 1).flat();
}

const testsIn = (folder: string): string[] => TEST_FILES.filter((file) => file.startsWith(`${relative(".", folder)}/`));
const isFolder = (word: string): boolean => testsIn(word).length > 0;

/** A folder stands for its unit tests. Any other word is a part of a path, in any suite. */
function filesNamedBy(word: string): string[] {
  const part = relative(".", word);
  if (isFolder(word)) {
    const units = Object.entries(SUITES).flatMap(([name, { isUnit }]) => (isUnit ? filesOf(name) : []));
    const found = testsIn(word).filter((file) => units.includes(file));
    if (found.length === 0) throw new UsageError(`${part} has no unit tests: name a file, such as ${testsIn(word)[0]}`);
    return found;
  }
  const found = TEST_FILES.filter((file) => file.includes(part) || part.includes(file));
  if (found.length === 0) throw new UsageError(`no test file has "${word}" in its path`);
  return found;
}

/** `npm test -- WORD...`. Without the name of a file, the words are flags for the unit tests. */
async function chosenTests(words: readonly string[], machine: number): Promise<Step[]> {
  const { parseCLI } = await import("vitest/node");
  const parts = parseCLI(["vitest", "run", ...words]).filter;
  if (parts.length === 0) return withWords(stepsOfSuites(["unit"], machine), words);
  const files = parts.flatMap(filesNamedBy);
  // Vitest would take a folder for a part of a path, and find test/client for test/tools/cli.
  const folders = parts.filter(isFolder);
  const others = folders.reduce((rest, folder) => rest.toSpliced(rest.indexOf(folder), 1), words);
  const command = [...VITEST, ...folders.flatMap(filesNamedBy), ...others] as const;
  const suites = Object.entries(SUITES).filter(([name]) => filesOf(name).some((file) => files.includes(file)));
  const tools = suites.flatMap(([name, suite]) =>
    filesOf(name).flatMap((file) => (files.includes(file) ? toolsOf(file, suite.tools) : [])),
  );
  const env = workers(machine, Math.max(...suites.map(([, { cores }]) => cores)));
  return [BUILD, { name: "tests", tools, cores: ALL_CORES, command, env }];
}

function withWords(steps: readonly Step[], words: readonly string[]): Step[] {
  return steps.map((step) => (step.isNeeded ? step : { ...step, command: [...step.command, ...words] }));
}

/** Removes `--minutes N` from the words. */
function takeMinutes(words: string[]): number {
  const at = words.indexOf("--minutes");
  if (at === -1) return SOAK_MINUTES;
  const [, text = ""] = words.splice(at, 2);
  if (!/^[1-9]\d{0,4}$/.test(text))
    throw new UsageError(`--minutes needs a whole number from 1 to 99999, not "${text}"`);
  return Number(text);
}

/** `machine` is its number of cores. Each command also runs the suites of the others, if the words name them. */
export async function stepsOf(command: Command, given: readonly string[], machine: number): Promise<Step[]> {
  if (command === "quick" && given.length > 0) return await chosenTests(given, machine);
  if (command === "release" && given[0]?.startsWith("-") && !given.includes("--help")) {
    return withWords(stepsOfSuites(["release"], machine), given);
  }
  const { line, tiers } = COMMANDS[command];
  const words = given.flatMap((word) => (word === "quick" ? suitesOf(["quick"]) : word.split("=")));
  const minutes = command === "soak" ? takeMinutes(words) : undefined;
  if (!words.every((word) => Object.hasOwn(SUITES, word) || TEST_FILES.includes(word))) {
    const options = command === "soak" ? " [--minutes N]" : "";
    throw new UsageError(`usage: ${line}${options} [SUITE | FILE]...\nThe suites are: ${suitesOf(tiers).join(", ")}.`);
  }
  return stepsOfSuites(words.length > 0 ? words : suitesOf(tiers), machine, minutes);
}
