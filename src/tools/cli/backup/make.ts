/** The command line of the subcommands that create the data directory of a member: `restore` and `import`. */

import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { createProgress } from "../../../platform/logging/progress.ts";
import type { AskOnce } from "../../../platform/loss.ts";
import { type Config, checkInitialCluster, parseConfig } from "../../../server/config/config.ts";
import { ConfigError } from "../../../server/config/flag-values.ts";
import { MARKS, setMark } from "../../../server/datadir/files/markers.ts";
import { createForOwner } from "../../../server/datadir/files/run-by-root.ts";
import type { DataDirs } from "../../../server/datadir/files/state-files.ts";
import { type Made, refuseNonEmpty, resultOf } from "../../../server/datadir/recovery/new-member.ts";
import { asInitialMember } from "../../../server/datadir/start/initial-members.ts";
import type { SourceDeps } from "../../../server/recovery/restore-directory.ts";
import { finishRestore, type InPlace, restoreInPlace } from "../../../server/recovery/restore-in-place.ts";
import type { Invocation, RunWithStores } from "../command.ts";
import { configOf } from "../data/member-config.ts";
import { refuseRunningMember } from "../data/stopped-member.ts";
import type { SubcommandDeps, Terminal } from "../deps.ts";
import { badArguments, CommandFailure, onlyArgument } from "../failure.ts";
import { type Flags, wholeNumber } from "../flags.ts";
import { askOnce } from "../terminal/ask-once.ts";
import { NO_DATA_DIR, newMemberFlags } from "./make-flags.ts";

interface CommandLine {
  /** The path of the data to create the member from. */
  readonly source: string;
  /** The configuration of the new member. */
  readonly config: Config;
  /** The amount by which the latest revision is raised. 0 leaves it unchanged. */
  readonly bumpRevision: number | "auto";
  readonly isDrill: boolean;
  readonly flags: Flags;
}

export interface Arguments extends CommandLine {
  /** Where the new data ends. A restore in place has other directories in `config`. */
  readonly target: DataDirs;
  readonly askOnce: AskOnce;
}

type Make = (args: Arguments, deps: SourceDeps) => Promise<Made>;

export const FINISHED =
  "An earlier restore was interrupted at its end, and is now complete. Start the member as usual.\n";

/** `noSource` is the error if the command line does not name exactly one source. */
export function makerCommand(noSource: string, make: Make): RunWithStores {
  return async (invocation) => {
    try {
      await makeDirectory(argumentsOf(invocation, noSource), make, invocation.deps);
      return 0;
    } catch (error) {
      // An invalid setting has the same exit code as for a member.
      throw error instanceof ConfigError ? new CommandFailure(error.exitCode, error.message) : error;
    }
  };
}

async function makeDirectory(line: CommandLine, make: Make, deps: SubcommandDeps): Promise<void> {
  const { disk, readOnlyDisk: sourceDisk, openBackend } = deps;
  const { config: target, source, flags } = line;
  const progress = createProgress(deps.err, deps.now);
  const signal = deps.interruption();
  const create = (config: Config): Promise<Made> => {
    // A script answers through a pipe, unless it has --yes.
    const ask = askUnlessGiven(flags, deps, signal, !isOn(flags, "--yes"));
    const args = { ...line, config, target, askOnce: ask };
    // The marker precedes the log, so no member can start with this data without it.
    const marking = line.isDrill ? { confirm: () => setMark(disk, config, MARKS.drill) } : {};
    return createForOwner(config, progress.say, () =>
      make(args, { disk, sourceDisk, openBackend, progress, signal, ...marking }),
    );
  };
  const isOwnSource = flags.has("discard-own-data") && resolve(source) === resolve(target.dataDir);
  if (!isOwnSource && !isOn(flags, "--discard-own-data")) {
    // Checked early, because reading the source can take long.
    await refuseNonEmpty(target, disk);
    return printResult({ made: await create(target), formerData: undefined }, target, deps);
  }
  await refuseRunningMember(target, sourceDisk);
  if ((await finishRestore(target, disk)) && isOwnSource) return deps.out(FINISHED);
  const restored = await restoreInPlace(target, disk, async (staged) => {
    const made = await create(staged);
    await refuseRunningMember(target, sourceDisk);
    return made;
  });
  printResult(restored, target, deps);
}

export function printResult({ made, formerData }: InPlace<Made>, config: Config, { out, err }: Terminal): void {
  const [result = "", ...warnings] = resultOf(made, config);
  for (const warning of warnings) err(`${warning}\n`);
  if (formerData !== undefined)
    err(`note: the former data is in ${formerData}. Delete it when you have checked the new\n`);
  out(`${result}\n`);
}

const isOn = (flags: Flags, flag: string): boolean => flags.isGiven(flag.slice(2)) && flags.bool(flag.slice(2));

export function askUnlessGiven(flags: Flags, terminal: Terminal, signal: AbortSignal, readsPipe = false): AskOnce {
  const ask = askOnce(terminal, { question: "Restore this state?", readsPipe, signal });
  return (losses) => ask(losses.filter(({ flag }) => !isOn(flags, flag)));
}

/** In the image, a relative data directory must be on the volume where the member will look for it. */
const imageEnvironment = () => ({ QUORATE_IN_IMAGE: process.env["QUORATE_IN_IMAGE"] });

/** Returns the settings with which a member starts from --config-file. Throws ConfigError. */
function configInFile(given: ReadonlyMap<string, string>, err: (text: string) => void): Config | undefined {
  const path = given.get("config-file");
  if (path === undefined) return undefined;
  const env = given.has("data-dir") ? {} : imageEnvironment();
  const parsed = parseConfig([`--config-file=${path}`], env, (file) => readFileSync(file, "utf8"));
  if (path === "" || parsed.kind !== "run") throw new Error("flag needs an argument: --config-file");
  const { config } = parsed;
  // Each member would otherwise become a cluster of its own.
  if (config.discovery !== undefined && !given.has("initial-cluster")) {
    throw new Error(`${path} finds the members by discovery: name all of them with --initial-cluster`);
  }
  for (const warning of config.warnings) err(`warning: ${warning}\n`);
  return config;
}

/** The values of newMemberFlags. */
function valuesOf(config: Config): [string, string][] {
  return Object.entries({
    "data-dir": config.dataDir,
    // The default follows a --data-dir on the command line.
    "wal-dir": config.walDir === `${config.dataDir}/member/wal` ? "" : config.walDir,
    name: config.name,
    "initial-cluster": config.initialCluster.flatMap(({ name, urls }) => urls.map((url) => `${name}=${url}`)).join(),
    "initial-cluster-token": config.initialClusterToken,
    "initial-advertise-peer-urls": config.advertisePeerUrls.join(),
  });
}

/** A drill takes only its directory from the file. Its token gives it other ids than any member of production. */
export function valuesOfDrill(inFile: Config | undefined, given: ReadonlyMap<string, string>): [string, string][] {
  for (const { name } of newMemberFlags) {
    if (name !== "data-dir" && given.has(name))
      throw new Error(`--drill creates one member in one directory: leave out --${name}`);
  }
  return Object.entries({ "data-dir": inFile?.dataDir ?? "", "initial-cluster-token": "quorate-drill" });
}

/** Throws ConfigError. */
function argumentsOf({ args, flags, deps }: Invocation, noSource: string): CommandLine {
  const { given } = flags;
  const inFile = configInFile(given, deps.err);
  const isDrill = given.has("drill") && flags.bool("drill");
  const ofFile = new Map(isDrill ? valuesOfDrill(inFile, given) : inFile && valuesOf(inFile));
  const value = (name: string): string => given.get(name) ?? ofFile.get(name) ?? flags.text(name);
  if (value("data-dir") === "") throw new Error(NO_DATA_DIR);
  const source = onlyArgument(args, noSource);
  const bumpRevision = bumpRevisionOf(flags.text("bump-revision"), flags.bool("mark-compacted"));
  const own = configOf(Object.fromEntries(newMemberFlags.map(({ name }) => [name, value(name)])), imageEnvironment());
  checkInitialCluster(own);
  const join = isDrill || given.has("initial-cluster") ? undefined : inFile?.join;
  // Each initial member would otherwise become a cluster of its own.
  const config = join ? asInitialMember({ ...own, join }) : own;
  return { source, config, bumpRevision, isDrill, flags };
}

function bumpRevisionOf(text: string, isMarked: boolean): CommandLine["bumpRevision"] {
  if (text === "auto") return text;
  const amount = wholeNumber("bump-revision", text);
  if (amount > 0 && !isMarked) throw badArguments("--mark-compacted required if --bump-revision > 0");
  if (amount === 0 && isMarked) throw badArguments("--mark-compacted has a meaning only with --bump-revision > 0");
  return amount;
}
