/** Runs a command of etcdctl. */
import { styleText } from "node:util";
import { createProgress } from "../../platform/logging/progress.ts";
import type { ClientDeps, Run } from "../subcommand.ts";
import type { Call, Command } from "./command.ts";
import { adviceFor, CommandFailure, Exit, isRequestError, requestMessage } from "./failure.ts";
import { checkValue, type Flag, type Flags, parseFlags, UsageFailure } from "./flags.ts";
import { clusterFlag, globalFlags, groupFlagsOf } from "./global-flags.ts";
import { quotedText } from "./go-text.ts";
import { Input } from "./input.ts";

/** Returns a program that has these commands. `program` is its name in messages. */
export function programOf(program: string, commands: readonly Command[]): Run<ClientDeps> {
  return async (words, deps) => {
    let found: Found | undefined;
    try {
      refuseOtherBytes(words);
      const isHelp = words[nameAt(words, 0) ?? 0] === "help";
      found = find(commands, isHelp ? words.filter((word) => word !== "help") : words);
      // Among other words, --help could become an argument or a value, and the command would run.
      const rest = isHelp ? ["--help"] : found.rest;
      if (found.command !== undefined) return await run({ program, commands, deps }, found.command, rest);
      deps.out((await import("./help.ts")).listOf(program, commands, found.group));
      return 0;
    } catch (error) {
      const message = requestMessage(error);
      const label = styleText("red", "Error:", { stream: process.stderr });
      if (message !== "") deps.err(`${label} ${message}\n`);
      if (error instanceof UsageFailure) {
        const name = found?.command === undefined ? program : `${program} ${found.command.name}`;
        deps.err(`Run '${name} --help' for usage.\n`);
      }
      const isOwn = error instanceof CommandFailure;
      const advice = isOwn ? error.advice : adviceFor(error);
      if (advice !== undefined) deps.err(`${advice}\n`);
      if (isOwn) return error.exitCode;
      return isRefusedLogin(error) ? Exit.noConnection : Exit.failed;
    }
  };
}

/** Node replaces bytes that are no UTF-8, so different keys would become the same. */
function refuseOtherBytes(words: readonly string[]): void {
  const word = words.find((each) => each.includes("\ufffd"));
  if (word === undefined) return;
  const advice =
    "Values can come from the standard input. For such keys, use etcdctl or a program with quorate/client.";
  throw new CommandFailure(Exit.badArguments, `${quotedText(word)} has bytes that are no UTF-8`, advice);
}

const isRefusedLogin = (error: unknown): boolean => isRequestError(error) && error.reason === "authFailed";

interface Found {
  /** Undefined if the words are only a group of commands, or nothing. */
  readonly command: Command | undefined;
  readonly group: string;
  /** The words without the name of the command. */
  readonly rest: readonly string[];
}

async function run(context: Pick<Call, "program" | "commands" | "deps">, command: Command, rest: readonly string[]) {
  const { program, deps } = context;
  if ("loadLocal" in command) return await (await command.loadLocal())(withoutGlobalFlags(rest), deps);
  if ("isBundled" in command) return await (await deps.loadBundled(program))([command.name, ...rest], deps);
  const inherited = [...groupFlagsOf(command.name), ...globalFlags];
  const parsed = parseFlags([...(command.flags ?? []), ...inherited], rest);
  if (parsed === undefined) {
    deps.out((await import("./help.ts")).helpOf(program, command));
    return 0;
  }
  if (command.local?.isMeant(parsed)) return await (await command.local.loadLocal())(withoutGlobalFlags(rest), deps);
  const { flags } = parsed;
  readEnvironment(flags, inherited);
  const [{ Printer }, { Session }] = await Promise.all([import("./printer.ts"), import("./session.ts")]);
  const printer = new Printer(flags.text("write-out"), flags.bool("hex"), deps.out);
  const input = new Input(() => process.stdin, deps.out);
  const { log } = createProgress(deps.err, deps.now);
  const session = new Session(flags, { input, log });
  try {
    const action = await command.load();
    await action({ ...parsed, ...context, session, printer, input, log });
    return 0;
  } finally {
    session.close();
  }
}

/** Scripts may name the cluster for commands that do not use it. */
function withoutGlobalFlags(words: readonly string[]): string[] {
  const ignored = globalFlags.filter(({ name }) => name !== "write-out");
  return words.filter((word, at) => {
    const isOf = (flag: Flag, text = ""): boolean => text === `--${flag.name}` || text === `-${flag.short}`;
    const isValue = ignored.some((flag) => flag.kind !== "bool" && isOf(flag, words[at - 1]));
    return !isValue && !ignored.some((flag) => isOf(flag, word.split("=", 1)[0]));
  });
}

/** The command line has precedence. */
function readEnvironment(flags: Flags, inherited: readonly Flag[]): void {
  for (const flag of inherited) {
    const value = process.env[`ETCDCTL_${flag.name.toUpperCase().replaceAll("-", "_")}`];
    if (value === undefined || value === "" || flags.isGiven(flag.name)) continue;
    checkValue(flag, value);
    flags.set(flag, value);
  }
}

/** Finds the command among the words, which may begin with flags. The name of a command may be abbreviated. */
function find(commands: readonly Command[], words: readonly string[]): Found {
  const first = nameAt(words, 0);
  if (first === undefined) return { command: undefined, group: "", rest: words };
  const group = named([...new Set(commands.map(({ name }) => name.split(" ")[0] as string))], words[first] as string);
  if (group === undefined) throw unknown(words[first] as string);
  const single = commands.find(({ name }) => name === group);
  const rest = words.toSpliced(first, 1);
  if (single !== undefined) return { command: single, group, rest };
  const second = nameAt(rest, first);
  if (second === undefined) return { command: undefined, group, rest };
  const members = commands.filter(({ name }) => name.startsWith(`${group} `)).map(({ name }) => name);
  const name = named(members, `${group} ${rest[second]}`);
  if (name === undefined) throw unknown(`${group} ${rest[second]}`);
  return { command: commands.find((each) => each.name === name), group, rest: rest.toSpliced(second, 1) };
}

/** Returns the position of the next word that is neither a flag nor the value of one. */
function nameAt(words: readonly string[], from: number): number | undefined {
  const flags = [clusterFlag, ...globalFlags];
  for (let at = from; at < words.length; at++) {
    const word = words[at] as string;
    if (word === "--") return undefined;
    if (!word.startsWith("-")) return at;
    const flag = flags.find(({ name, short, alias = name }) => [`--${name}`, `--${alias}`, `-${short}`].includes(word));
    if (flag !== undefined && flag.kind !== "bool") at++;
  }
  return undefined;
}

/** Later commands begin with them too. */
const RELEASED_ABBREVIATIONS: ReadonlyMap<string, string> = new Map([
  ["do", "doctor"],
  ["r", "role"],
]);

function named(names: readonly string[], typed: string): string | undefined {
  if (names.includes(typed)) return typed;
  const released = RELEASED_ABBREVIATIONS.get(typed);
  if (released !== undefined && names.includes(released)) return released;
  const matches = names.filter((name) => name.startsWith(typed));
  return matches.length === 1 ? matches[0] : undefined;
}

const unknown = (name: string): UsageFailure => new UsageFailure(Exit.failed, `unknown command "${name}"`);
