/** Writes the help of a command, and the lists of commands, from their declarations. */

import type { Command, LoadedCommand, Program } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { type Flag, fallbackOf } from "../flags.ts";
import { globalFlags } from "../shared-flags.ts";

const NAME_WIDTH = 17;
const VALUES = { text: "TEXT", number: "N", duration: "TIME", list: "LIST" } as const;

const MEMBER_FLAGS_NOTE = [
  "Give it the flags, variables or --config-file with which the member starts.",
  "'quorate help flags' lists them.",
];

export const options: Command = {
  about: "list the flags that all commands for clusters have",
  examples: [""],
  run: onCluster(async ({ deps }) => deps.out(commonFlags())),
};

export function helpOf(program: Program, command: LoadedCommand): string {
  const usesGlobalFlags = program !== "etcdutl" && command.programs.includes("etcdctl") && !command.ignoresGlobalFlags;
  return [descriptionOf(program, command), ...(usesGlobalFlags ? [commonFlags()] : [])].join("\n");
}

/** Returns the help of a command without the global flags. */
export function descriptionOf(program: Program, command: LoadedCommand): string {
  const { name, args, about, notes = [], flags = [], examples, takesMemberFlags } = command;
  const flagsWord = (flags.length > 0 || takesMemberFlags) && "[flags]";
  const usage = [program, name, ...(command.programAt === undefined ? [args, flagsWord] : [flagsWord, args])];
  const text = [`${about.slice(0, 1).toUpperCase()}${about.slice(1)}.`, ...notes];
  const exampleLines = examples.map((words) => `  ${program} ${name} ${words}`);
  const paragraphs = [
    [`Usage: ${usage.filter(Boolean).join(" ")}`],
    indented(text),
    indented(takesMemberFlags ? MEMBER_FLAGS_NOTE : []),
    indented([examples.length === 1 ? "Example:" : "Examples:", ...exampleLines]),
    flagLines(flags),
  ];
  return paragraphs.flatMap((lines) => (lines.length === 0 ? [] : `${lines.join("\n")}\n`)).join("\n");
}

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`.trimEnd());

export const commonFlags = (): string =>
  ["Common flags. Each also has a variable, such as ETCDCTL_ENDPOINTS:", "", ...flagLines(globalFlags), ""].join("\n");

const moreHelp = (program: Program, words = "COMMAND"): string =>
  `Run '${program} help ${words}' for the flags of a command and an example.`;

/** A name, and the text beside it. */
type Row = readonly [string, string];

const rowOf = ({ name, about }: LoadedCommand): Row => [name, about];

/** Gives the commands of a group, such as `lease`, one row that names them all. */
function groupedRows(commands: readonly LoadedCommand[]): Row[] {
  const groupOf = ({ name }: LoadedCommand): string => name.split(" ")[0] as string;
  return [...new Set(commands.map(groupOf))].flatMap((group): Row[] => {
    const inGroup = commands.filter((command) => groupOf(command) === group);
    if (inGroup.length === 1) return inGroup.map(rowOf);
    return [[`${group} ...`, inGroup.map(({ name }) => name.slice(group.length + 1)).join(", ")]];
  });
}

/** Lists all commands of a program by task. The list of `quorate` must fit on two screens. */
function overviewOf(program: Program, commands: readonly LoadedCommand[]): string {
  const isQuorate = program === "quorate";
  const sections = [...new Set(commands.map(({ task }) => task))].flatMap((task) => {
    const listed = commands.filter((command) => command.task === task);
    // Like etcd's own etcdctl, ours prints the whole name of each command.
    return [`${task}:`, ...twoColumns(isQuorate ? groupedRows(listed) : listed.map(rowOf), NAME_WIDTH)];
  });
  return [
    ...(isQuorate
      ? [
          "Usage: quorate [flags]            start a member",
          "       quorate COMMAND [flags]    run one of these commands",
        ]
      : [`Usage: ${program} COMMAND [flags]`]),
    "",
    ...sections,
    "",
    "Commands for a running cluster connect to 127.0.0.1:2379, or to --endpoints.",
    moreHelp(program),
    ...(isQuorate ? ["Run 'quorate help flags' for the flags that start a member."] : []),
    "",
  ].join("\n");
}

/** Lists the commands of a group, or all commands if `group` is empty. */
export function listOf(program: Program, commands: readonly LoadedCommand[], group: string): string {
  // etcdutl has too few commands for sections.
  if (group === "" && program !== "etcdutl") return overviewOf(program, commands);
  const words = `${group} COMMAND`.trimStart();
  const rows = commands.map(({ name, args = "", about }) => [`${name} ${args}`.trimEnd(), about] as const);
  return [`Usage: ${program} ${words} [flags]`, "", ...twoColumns(rows), "", moreHelp(program, words), ""].join("\n");
}

function flagLines(flags: readonly Flag[]): string[] {
  const rows = flags.map((flag) => {
    const { name, short, alias, kind, help } = flag;
    const spellings = [short && `-${short}`, `--${name}`, alias && `--${alias}`].filter(Boolean).join(", ");
    const fallback = fallbackOf(flag);
    const isUsual = fallback === "" || fallback === "0" || fallback === "false";
    const usage = kind === "bool" ? spellings : `${spellings} ${VALUES[kind]}`;
    return [usage, isUsual ? help : `${help} (default: ${fallback})`] as const;
  });
  return twoColumns(rows);
}

function twoColumns(rows: readonly Row[], minWidth = 0): string[] {
  const width = Math.max(minWidth, ...rows.map(([left]) => left.length));
  return rows.map(([left, right]) => `  ${left.padEnd(width)}  ${right}`);
}
