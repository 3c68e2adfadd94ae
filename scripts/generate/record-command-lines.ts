/**
 * Adds to test/fixtures/released/command-lines.json the commands and flags of the last release, and their exit codes after
 * a mistake. Run it after each release. No command reaches a cluster: each call asks for help, or has a mistake.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LAST_RELEASE, releasedCommand } from "../../test/support/released-version.ts";
import { writeGenerated } from "./generated-file.ts";

interface ReleasedCommand {
  /** A flag that takes a value ends with "=". */
  readonly flags: string[];
  readonly afterUnknownFlag: number | null;
  /** Only for a command that needs an argument. */
  readonly withoutArguments: number | null | undefined;
}

const directory = mkdtempSync(join(tmpdir(), "quorate-command-lines-"));
const env = { PATH: process.env["PATH"], ETCDCTL_ENDPOINTS: `unix://${directory}/none`, ETCDCTL_DIAL_TIMEOUT: "100ms" };

const run = (program: string, ...words: string[]) =>
  spawnSync(program, words, { cwd: directory, env, encoding: "utf8", input: "", timeout: 120_000 });

/** Returns the names in the list of commands. In a list without a column of descriptions, each name follows `quorate`. */
function namesIn(list: string): string[] {
  const names = list.matchAll(
    /^ +([a-z][a-z-]+(?: [a-z][a-z-]+)?)(?: \S+)* {2}|^(?:Usage:)? +quorate ([a-z][a-z-]+)/gm,
  );
  return [...names]
    .map(([, inColumn, afterProgram]) => inColumn ?? afterProgram ?? "")
    .filter((name) => name !== "quorate");
}

/** Returns the flags that a help text explains or shows in its usage, and whether it shows a value for each. */
function flagsIn(help: string): Map<string, boolean> {
  const columns = help.match(/^ {2}-\S+(?: \S+)*?(?= {2}| [a-z]|$)|^(?:Usage:| {6}) quorate .*/gm) ?? [];
  const flags = columns.flatMap((column) => [...column.matchAll(/(?<![\w-])(--[a-z][a-z\d-]*|-[a-z]\b)( [A-Z'])?/g)]);
  return new Map(flags.map(([, flag = "", value]) => [flag, value !== undefined]));
}

/** A flag with a value takes the first unknown flag as that value, so the error is about something else. */
function takesValue(program: string, path: readonly string[], flag: string): boolean {
  const [error = ""] = run(program, ...path, flag, "--first-unknown", "--second-unknown").stderr.split("\n");
  return !error.includes("first-unknown");
}

const LIST = "test/fixtures/released/command-lines.json";
const earlier: { commands: Record<string, Omit<ReleasedCommand, "flags"> & { flags: string }>; memberFlags: string } =
  JSON.parse(readFileSync(new URL(`../../${LIST}`, import.meta.url), "utf8"));
const commands = new Map<string, ReleasedCommand>(
  Object.entries(earlier.commands).map(([name, row]) => [name, { ...row, flags: row.flags.match(/\S+/g) ?? [] }]),
);
const memberFlags = new Set(earlier.memberFlags.split(" "));
/** The flags that all commands for clusters share are examined only once. */
const sharedFlags = new Map<string, boolean>();

function recordCommand(program: string, name: string): void {
  const path = name.split(" ");
  const { status, stdout: help } = run(program, ...path, "--help");
  const usage = new RegExp(`^(?:Usage:| {6}) quorate ${name}(?= |$)(.*)`, "m").exec(help)?.[1];
  // The help of `snapshot status` and `snapshot restore` has the usage of `status` and `restore`.
  const isAlias = path[0] === "snapshot" && help.startsWith(`Usage: quorate ${path[1]} `);
  if (status !== 0 || (usage === undefined && !isAlias) || /^ (COMMAND|list)/.test(usage ?? "")) return;
  const command = commands.get(name) ?? {
    flags: [],
    afterUnknownFlag: run(program, ...path, "--unknown-flag").status,
    withoutArguments: isAlias || /^( \[\S+\])? [A-Z]/.test(usage ?? "") ? run(program, ...path).status : undefined,
  };
  commands.set(name, command);
  const [own = "", common = ""] = help.split(/^(?:Common flags|Flags of all)/m);
  for (const [flag, showsValue] of [...flagsIn(own), ...flagsIn(common)]) {
    if (["--help", "-h"].includes(flag) || command.flags.includes(flag) || command.flags.includes(`${flag}=`)) continue;
    // The three commands of `archive` share one help text.
    if (
      path[0] === "archive" &&
      run(program, ...path, "URL", flag, ...(flag === "--json" ? [] : ["1"])).stderr.includes("has no flag")
    )
      continue;
    const isShared = flagsIn(common).has(flag);
    const hasValue = (isShared ? sharedFlags.get(flag) : undefined) ?? (showsValue || takesValue(program, path, flag));
    if (isShared) sharedFlags.set(flag, hasValue);
    command.flags.push(hasValue ? `${flag}=` : flag);
  }
}

function namesUnder(name: string): string[] {
  symlinkSync(releasedCommand(LAST_RELEASE), join(directory, name));
  return namesIn(run(join(directory, name), "help").stdout);
}

try {
  const program = releasedCommand(LAST_RELEASE);
  const memberHelp = run(program, "--name=x", "--help").stdout;
  for (const flag of memberHelp.match(/(?<=^ {2})--[a-z\d-]+/gm) ?? []) memberFlags.add(flag);
  const listed = namesIn(run(program, "help").stdout + memberHelp);
  for (const name of new Set([...commands.keys(), ...listed])) recordCommand(program, name);
  const rows = [...commands].map(([name, { flags, ...codes }]) => [name, { flags: flags.join(" "), ...codes }]);
  const recorded = {
    commands: Object.fromEntries(rows),
    etcdctl: namesUnder("etcdctl").join(),
    etcdutl: namesUnder("etcdutl").join(),
    memberFlags: [...memberFlags].sort().join(" "),
  };
  writeGenerated(LIST, `${JSON.stringify(recorded, undefined, 2)}\n`);
} finally {
  rmSync(directory, { recursive: true });
}
