import type { Command } from "./command.ts";
import { type Flag, fallbackOf } from "./flags.ts";
import { globalFlags, groupFlagsOf } from "./global-flags.ts";

export function helpOf(program: string, { name, args, about, notes = [], flags = [] }: Command): string {
  const own = [...flags, ...groupFlagsOf(name)];
  return [
    `Usage: ${[program, name, args].filter((part) => part !== "").join(" ")}${own.length > 0 ? " [flags]" : ""}`,
    "",
    `  ${about.slice(0, 1).toUpperCase()}${about.slice(1)}.`,
    ...notes.map((note) => `  ${note}`),
    "",
    ...(own.length > 0 ? [...flagLines(own), ""] : []),
    "Flags of all commands, or ETCDCTL_ENDPOINTS and so on in the environment:",
    "",
    ...flagLines(globalFlags),
    "",
  ].join("\n");
}

export function listOf(program: string, commands: readonly Command[], group: string): string {
  const listed = commands.filter(({ name }) => group === "" || name.startsWith(`${group} `));
  const names = listed.map(({ name, args }) => `${name} ${args}`.trimEnd());
  const width = Math.max(...names.map(({ length }) => length));
  return [
    `Usage: ${program} ${group === "" ? "COMMAND" : `${group} COMMAND`} [flags]`,
    "",
    ...listed.map(({ about }, i) => `  ${(names[i] as string).padEnd(width)}  ${about}`),
    "",
    `${program} COMMAND --help prints the flags of a command.`,
    "",
  ].join("\n");
}

function flagLines(flags: readonly Flag[]): string[] {
  const names = flags.map(({ name, short, alias, kind }) => {
    const value = kind === "bool" ? "" : ` ${VALUES[kind]}`;
    return `${short === undefined ? "" : `-${short}, `}--${name}${alias === undefined ? "" : `, --${alias}`}${value}`;
  });
  const width = Math.max(...names.map(({ length }) => length));
  return flags.map((flag, i) => {
    const fallback = fallbackOf(flag);
    const isUsual = fallback === "" || fallback === "0" || fallback === "false";
    return `  ${(names[i] as string).padEnd(width)}  ${flag.help}${isUsual ? "" : ` (default: ${fallback})`}`;
  });
}

const VALUES = { text: "TEXT", number: "N", duration: "TIME", list: "LIST" } as const;
