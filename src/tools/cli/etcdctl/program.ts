/** Runs a command of etcdctl. */
import { styleText } from "node:util";
import { createProgress } from "../../../platform/logging/progress.ts";
import type { ClientDeps, Run } from "../subcommand.ts";
import type { Call, Command, LocalCommand } from "./command.ts";
import { adviceFor, CommandFailure, Exit, isRequestError, requestMessage } from "./failure.ts";
import { FLAGS_OF_GROUPS, type Found, findCommand } from "./find-command.ts";
import {
  type Flag,
  type Flags,
  type ParsedWords,
  parseFlags,
  readEnvironment,
  UsageFailure,
  variableOf,
} from "./flags.ts";
import { flagsOf, globalFlags, groupFlagsOf } from "./global-flags.ts";
import { quotedText } from "./go-text.ts";
import { Input } from "./input.ts";

/** These commands work on the formats of etcd's own files. */
const ONLY_IN_ETCDUTL: ReadonlyMap<string, string> = new Map([
  ["backup", "For a backup, use `etcdctl snapshot save FILE`, or copy the data directory of a stopped member."],
  ["check", "Quorate has no v2 store. `quorate adopt --check DATA-DIR` finds v2 keys in the data of an etcd."],
  ["migrate", "Quorate's files are the same for all versions of etcd. To lower the version, use `etcdctl downgrade`."],
]);

/** Returns a program that has these commands. `program` is its name in messages. */
export function programOf(program: string, commands: readonly Command[]): Run<ClientDeps> {
  return async (words, deps) => {
    let found: Found | undefined;
    try {
      refuseOtherBytes(words);
      found = findCommand(commands, words);
      const { command, unknownName, rest } = found;
      if (command !== undefined) return await run({ program, commands, deps }, command, rest);
      if (unknownName !== undefined) {
        const advice = program === "etcdutl" ? ONLY_IN_ETCDUTL.get(unknownName) : undefined;
        throw new UsageFailure(Exit.failed, `unknown command "${unknownName}"`, advice);
      }
      // Fails if a wrong flag has taken the name of the command as its value.
      if (rest.some((word) => !word.startsWith("-"))) parseFlags(FLAGS_OF_GROUPS, rest);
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
    "Values can come from the standard input. For such keys, use etcd's own etcdctl or a program with quorate/client.";
  throw new CommandFailure(Exit.badArguments, `${quotedText(word)} has bytes that are no UTF-8`, advice);
}

const isRefusedLogin = (error: unknown): boolean => isRequestError(error) && error.reason === "authFailed";

async function run(context: Pick<Call, "program" | "commands" | "deps">, command: Command, rest: readonly string[]) {
  const { program, deps } = context;
  if ("isBundled" in command) return await (await deps.loadBundled(program))([command.name, ...rest], deps);
  const parsed = parseFlags(flagsOf(command), rest);
  if ("loadLocal" in command) return await runLocal(command, parsed, deps);
  if (parsed === undefined) {
    deps.out((await import("./help.ts")).helpOf(program, command));
    return 0;
  }
  if (command.local?.isMeant(parsed)) return await runLocal(command.local, parsed, deps);
  const { flags } = parsed;
  const inherited = [...groupFlagsOf(command.name), ...globalFlags];
  readEnvironment(flags, inherited);
  if (flags.bool("debug")) deps.err(inherited.map((flag) => settingLine(flag, flags)).join(""));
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

async function runLocal(
  { loadLocal, flagWords }: Pick<LocalCommand, "loadLocal" | "flagWords">,
  parsed: ParsedWords | undefined,
  deps: ClientDeps,
): Promise<number> {
  const words = parsed === undefined ? ["--help"] : [...flagWords(parsed.flags), "--", ...parsed.args];
  return await (await loadLocal())(words, deps);
}

/** Returns the line of --debug for a flag. */
function settingLine(flag: Flag, flags: Flags): string {
  const isSecret = ["user", "password", "auth-jwt-token"].includes(flag.name) && flags.isGiven(flag.name);
  return `${variableOf(flag)}=${isSecret ? "(hidden)" : flags.text(flag.name)}\n`;
}
