/** Finds the command of a command line, parses its flags, runs it, and reports its errors. */
import { styleText } from "node:util";
import { CLIENT_FLAG } from "../../server/config/first-word.ts";
import { nearestName, spellingHint } from "../../server/config/misspelling.ts";
import { catalogOf } from "./catalog.ts";
import { type ClientDeps, type Entry, type LoadedCommand, loadCommand, type Program } from "./command.ts";
import { adviceFor, CommandFailure, Exit, isRequestError, requestMessage, UsageError } from "./failure.ts";
import { FLAGS_OF_GROUPS, type Found, findCommand, firstWordsOf } from "./find-command.ts";
import { isHelpFlag, parseFlags } from "./flags.ts";
import { isOnlyInQuorate, parseFor } from "./shared-flags.ts";
import { quotedText } from "./terminal/go-text.ts";

/** Resolves with the exit code. */
export type Subcommand = (deps: ClientDeps) => Promise<number>;

/** These commands work on the formats of etcd's own files. */
const ONLY_IN_ETCDUTL: ReadonlyMap<string, string> = new Map([
  ["backup", "For a backup, use `etcdctl snapshot save FILE`, or copy the data directory of a stopped member."],
  ["check", "Quorate has no v2 store. `quorate adopt --check DATA-DIR` finds v2 keys in the data of an etcd."],
  ["migrate", "Quorate's files are the same for all versions of etcd. To lower the version, use `etcdctl downgrade`."],
]);

/** The nearest spelling is no help for these words. For "health", it would be a repair that replaces data. */
const MISLEADING_NAMES: ReadonlyMap<string, string> = new Map([
  ["health", "Did you mean 'endpoint health'?"],
  ["rebuild", "Use 'quorate heal --endpoints URL' with the settings of the member."],
]);

/** Returns undefined if the command line starts a member. `name` is the name under which this program was called. */
export function subcommandOf(name: string, words: readonly string[]): Subcommand | undefined {
  const watchedJob = words[0] === "lock" && process.env["QUORATE_WATCHDOG"];
  if (watchedJob) return async () => (await import("./leases/job/watchdog.ts")).watchJob(watchedJob);
  if (name === "etcdctl" || name === "etcdutl") return (deps) => run(name, words, deps);
  const [first = "", ...rest] = words;
  if (first === "help" && rest[0] === "flags") return printMemberFlags;
  if (isCommandName(first) || CLIENT_FLAG.test(first)) return (deps) => run("quorate", words, deps);
  // `etcd --help`, and --help among the flags of a member, print those flags.
  if (!isHelpFlag(first) || name === "etcd" || !isCommandName(rest[0] ?? "help")) return undefined;
  return (deps) => run("quorate", ["help", ...rest], deps);
}

/** An abbreviated or misspelt name also counts, because a member takes no arguments. */
function isCommandName(word: string): boolean {
  if (!/^\w/.test(word)) return false;
  const names = firstWordsOf(catalogOf("quorate"));
  return names.includes(word) || MISLEADING_NAMES.has(word) || nearestName(word, names) !== undefined;
}

async function printMemberFlags({ out }: ClientDeps): Promise<number> {
  out(`${(await import("../../server/config/usage.ts")).usage()}\n`);
  return 0;
}

async function run(program: Program, words: readonly string[], deps: ClientDeps): Promise<number> {
  const catalog = catalogOf(program);
  const found = await findCommand(program, catalog, words);
  const declared = found.entry && (await loadCommand(found.entry));
  const command = declared && { ...declared, ...declared.formFor?.(found.rest) };
  const failureCode = command?.hasResultCode ? 2 : Exit.failed;
  deps.setFailureCode?.(failureCode);
  try {
    if (command === undefined) return await listCommands(program, catalog, found, deps);
    if (!isOnlyInQuorate(command)) refuseOtherBytes(words);
    const parsed = parseFor(program, command, found.rest);
    if (parsed !== undefined) return await command.run({ ...parsed, program, command, catalog, deps });
    deps.out((await import("./about/help.ts")).helpOf(program, command));
    return 0;
  } catch (error) {
    const message = requestMessage(error);
    if (message !== "") deps.err(`${styleText("red", "Error:", { stream: process.stderr })} ${message}\n`);
    const isUsage = UsageError.is(error);
    if (isUsage) deps.err(`Run '${`${program} ${command?.name ?? found.group}`.trimEnd()} --help' for usage.\n`);
    const code = isUsage ? await usageExitCodeOf(command, catalog, found.group) : explainFailure(error, deps);
    return code === Exit.failed ? failureCode : code;
  }
}

/** Handles a command line that names no command: it asks for a list, or has a mistake. */
async function listCommands(program: Program, catalog: readonly Entry[], found: Found, deps: ClientDeps) {
  const { group, unknownName, rest } = found;
  const listed = catalog.filter(({ name }) => group === "" || name.startsWith(`${group} `));
  const names = group === "" ? firstWordsOf(listed) : listed.map(({ name }) => name);
  if (unknownName !== undefined) {
    const replacement = (program === "etcdutl" ? ONLY_IN_ETCDUTL : MISLEADING_NAMES).get(unknownName);
    const hint = replacement === undefined ? spellingHint(unknownName, names) : `\n${replacement}`;
    throw new UsageError(`unknown command "${unknownName}"${hint}`);
  }
  // Like etcdctl, the other groups list their commands.
  if (listed.every(isOnlyInQuorate) && !rest.some(isHelpFlag))
    throw new UsageError(`choose one of ${names.join(", ")}`);
  // Fails if a wrong flag has taken the name of the command as its value.
  if (rest.some((word) => !word.startsWith("-"))) parseFlags(FLAGS_OF_GROUPS, rest);
  deps.out((await import("./about/help.ts")).listOf(program, await Promise.all(listed.map(loadCommand)), group));
  return 0;
}

/** A mistake in the second word of a name has the exit code of the commands in that group. */
async function usageExitCodeOf(command: LoadedCommand | undefined, catalog: readonly Entry[], group: string) {
  const meant = command ?? (await catalog.find(({ name }) => name.startsWith(`${group} `))?.load());
  return meant?.usageExitCode ?? Exit.failed;
}

/** Prints what the user can do, and returns the exit code. */
function explainFailure(error: unknown, { err }: ClientDeps): number {
  const advice = CommandFailure.is(error) ? error.advice : adviceFor(error);
  if (advice !== undefined) err(`${advice}\n`);
  if (CommandFailure.is(error)) return error.exitCode;
  return isRequestError(error) && error.reason === "authFailed" ? Exit.noConnection : Exit.failed;
}

/** Node replaces bytes that are no UTF-8, so different keys would become the same. */
function refuseOtherBytes(words: readonly string[]): void {
  const word = words.find((each) => each.includes("\ufffd"));
  if (word === undefined) return;
  const advice =
    "Values can come from the standard input. For such keys, use etcd's own etcdctl or a program with quorate/client.";
  throw new CommandFailure(Exit.badArguments, `${quotedText(word)} has bytes that are no UTF-8`, advice);
}
