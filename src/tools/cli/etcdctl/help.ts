import { examplesOf, ownCommandsOf, TASKS } from "./catalog.ts";
import type { Action, Command } from "./command.ts";
import { type Flag, fallbackOf } from "./flags.ts";
import { globalFlags, groupFlagsOf } from "./global-flags.ts";

export function helpOf(program: string, { name, args, about, notes = [], flags = [] }: Command): string {
  const own = [...flags, ...groupFlagsOf(name)];
  return [
    `Usage: ${[program, name, args].filter((part) => part !== "").join(" ")}${own.length > 0 ? " [flags]" : ""}`,
    "",
    `  ${about.slice(0, 1).toUpperCase()}${about.slice(1)}.`,
    ...notes.map((note) => `  ${note}`),
    ...(notes.at(-1) === "" ? [] : [""]),
    examplesOf([name], program),
    "",
    ...(own.length > 0 ? [...flagLines(own), ""] : []),
    commonFlags(),
  ].join("\n");
}

const commonFlags = (): string =>
  ["Common flags. Each also has a variable, such as ETCDCTL_ENDPOINTS:", "", ...flagLines(globalFlags), ""].join("\n");

export const options: Action = async ({ deps }) => deps.out(commonFlags());

const moreHelp = (program: string, words = "COMMAND"): string =>
  `Run '${program} help ${words}' for the flags of a command and an example.`;

/** Lists all commands of a program by task. */
function overviewOf(program: string, commands: readonly Command[]): string {
  const all = [...commands, ...ownCommandsOf(program)];
  const sections = Object.entries(TASKS).flatMap(([task, examples]) => {
    const listed = Object.keys(examples).flatMap((name) => all.filter((command) => command.name === name));
    const width = Math.max(NAME_WIDTH, ...listed.map(({ name }) => name.length));
    const lines = listed.map(({ name, about }) => `  ${name.padEnd(width)}  ${about}`);
    return lines.length === 0 ? [] : [`${task}:`, ...lines, ""];
  });
  const startsMembers = program === "quorate";
  return [
    ...(startsMembers
      ? [
          "Usage: quorate [flags]            start a member",
          "       quorate COMMAND [flags]    run one of these commands",
        ]
      : [`Usage: ${program} COMMAND [flags]`]),
    "",
    ...sections,
    "Commands for a running cluster connect to 127.0.0.1:2379, or to --endpoints.",
    moreHelp(program),
    ...(startsMembers ? ["Run 'quorate help flags' for the flags that start a member."] : []),
    "",
  ].join("\n");
}

/** Lists the commands of a group, or all commands if `group` is empty. */
export function listOf(program: string, commands: readonly Command[], group: string): string {
  // etcdutl has too few commands for sections.
  if (group === "" && program !== "etcdutl") return overviewOf(program, commands);
  const words = `${group} COMMAND`.trimStart();
  const listed = commands.filter(({ name }) => group === "" || name.startsWith(`${group} `));
  const names = listed.map(({ name, args }) => `${name} ${args}`.trimEnd());
  const width = Math.max(...names.map(({ length }) => length));
  return [
    `Usage: ${program} ${words} [flags]`,
    "",
    ...listed.map(({ about }, i) => `  ${(names[i] as string).padEnd(width)}  ${about}`),
    "",
    moreHelp(program, words),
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

const NAME_WIDTH = 18;
const VALUES = { text: "TEXT", number: "N", duration: "TIME", list: "LIST" } as const;
