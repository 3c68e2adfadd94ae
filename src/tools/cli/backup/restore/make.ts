/** The command line of the subcommands that create the data directory of a member: `restore` and `import`. */

import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { createProgress } from "../../../../platform/logging/progress.ts";
import type { AskOnce } from "../../../../platform/loss.ts";
import { createNodeEnv } from "../../../../platform/node-env.ts";
import { decodeText } from "../../../../platform/text-encoding.ts";
import { ThreadedArchive } from "../../../../server/archive/thread/threaded-archive.ts";
import { isArchiveUrl, isSameArchive, parseArchiveUrl } from "../../../../server/config/archive.ts";
import { type Config, checkInitialCluster, parseConfig } from "../../../../server/config/config.ts";
import { ConfigError } from "../../../../server/config/flag-values.ts";
import { readEnvironment } from "../../../../server/config/sources.ts";
import { unexpandedPaths } from "../../../../server/config/unexpanded-paths.ts";
import { MARKS, setMark } from "../../../../server/datadir/files/markers.ts";
import { createForOwner } from "../../../../server/datadir/files/run-by-root.ts";
import { type DataDirs, hasStore } from "../../../../server/datadir/files/state-files.ts";
import { asInitialMember } from "../../../../server/datadir/start/initial-members.ts";
import { type Made, refuseNonEmpty, resultOf } from "../../../../server/recovery/restore/new-member.ts";
import type { SourceDeps } from "../../../../server/recovery/restore/restore-directory.ts";
import type { InPlace } from "../../../../server/recovery/restore/restore-in-place.ts";
import { restoreSource, type SourceRequest } from "../../../../server/recovery/restore/restore-source.ts";
import type { Invocation, RunWithStores } from "../../command.ts";
import { configOf } from "../../data/member-config.ts";
import { refuseRunningMember } from "../../data/stopped-member.ts";
import type { SubcommandDeps, Terminal } from "../../deps.ts";
import { badArguments, CommandFailure, Exit, messageOf, onlyArgument } from "../../failure.ts";
import { type Flags, wholeNumber } from "../../flags.ts";
import { checkSyntax } from "../../repair/member-commands.ts";
import { askOnce, commandLineWith } from "../../terminal/ask-once.ts";
import { NO_DATA_DIR, newMemberFlags, operandsIn } from "./make-flags.ts";
import { withPeers } from "./peer-calls.ts";

interface CommandLine {
  /** The path of the data to create the member from. */
  readonly source: string;
  /** The configuration of the new member. */
  readonly config: Config;
  /** The same with the TLS files and the archive of --config-file. */
  readonly settings: Config;
  /** The amount by which the latest revision is raised. 0 leaves it unchanged. */
  readonly bumpRevision: number | "auto";
  readonly isDrill: boolean;
  readonly namesMembers: boolean;
  readonly flags: Flags;
}

export interface Arguments extends CommandLine {
  /** Where the new data ends. A restore in place has other directories in `config`. */
  readonly target: DataDirs;
  readonly askOnce: AskOnce;
  /** Of the data that is replaced. A raise that follows the clock also goes above it, if the member continues alone. */
  readonly knownRevision?: number;
}

type Make = (args: Arguments, deps: SourceDeps) => Promise<Made>;

export const FINISHED =
  "An earlier restore was interrupted at its end, and is now complete. Start the member as usual.\n";

/** `noSource` is the error if the command line does not name exactly one source. `keepsRevision` gives the defaults of etcdutl. */
export function makerCommand(noSource: string, make: Make, keepsRevision = false): RunWithStores {
  return async (invocation) => {
    try {
      const line = argumentsOf(invocation, noSource, invocation.program === "quorate" && !keepsRevision);
      const replacesData = await isRestoreInPlace(line, invocation);
      const [unexpanded] = replacesData ? [] : unexpandedPaths(line.config);
      if (unexpanded !== undefined) throw new ConfigError(unexpanded);
      // Members that are listed together need the same revision, which only the operator can choose for all of them.
      const isDefault = line.bumpRevision === "auto" && line.config.initialCluster.length === 1;
      const hasChosen = line.flags.isGiven("bump-revision") && !isDefault;
      const isAsEtcdutl = keepsRevision || invocation.program === "etcdutl" || hasChosen;
      if (!replacesData && (isAsEtcdutl || line.isDrill)) await makeDirectory(line, make, invocation.deps);
      else
        await makeWithSurvey(
          line,
          make,
          { replacesData, isAsEtcdutl, isOfEtcd: invocation.program !== "quorate" },
          invocation.deps,
        );
      return 0;
    } catch (error) {
      // An invalid setting has the same exit code as for a member.
      throw error instanceof ConfigError ? new CommandFailure(error.exitCode, error.message) : error;
    }
  };
}

const isOwnSource = ({ source, config }: CommandLine): boolean => resolve(source) === resolve(config.dataDir);

const isOwnArchive = ({ source, settings: { archive } }: CommandLine): boolean =>
  archive !== undefined && isArchiveUrl(source) && isSameArchive(archive.place, parseArchiveUrl(source));

/** Scripts rely on the refusal of a directory that is in use, so only a flag or a person can choose to replace its data. */
async function isRestoreInPlace(line: CommandLine, { program, deps }: Invocation<SubcommandDeps>): Promise<boolean> {
  const { flags, config, isDrill } = line;
  if (!flags.has("discard-own-data")) return false;
  if (isOn(flags, "--discard-own-data") || isOwnSource(line)) return true;
  if (program !== "quorate" || isDrill || !(await hasStore(deps.disk, config))) return false;
  if (process.stdin.isTTY) return true;
  await refuseNonEmpty(config, deps.disk).catch((error: unknown) => {
    const advice = `To replace that data, which then moves aside, run:\n  ${commandLineWith(["--discard-own-data"])}`;
    throw new CommandFailure(Exit.failed, messageOf(error), advice);
  });
  return false;
}

function sourceDepsOf({ disk, readOnlyDisk, openBackend, err, now, interruption }: SubcommandDeps): SourceDeps {
  return { disk, sourceDisk: readOnlyDisk, openBackend, progress: createProgress(err, now), signal: interruption() };
}

/** A script answers through a pipe, unless it has --yes. */
const askerOf = ({ flags }: CommandLine, terminal: Terminal, { signal }: SourceDeps): AskOnce =>
  askUnlessGiven(flags, terminal, signal, !isOn(flags, "--yes"));

function create(args: Arguments, make: Make, deps: SourceDeps): Promise<Made> {
  const confirm = async (revision: number): Promise<void> => {
    await deps.confirm?.(revision);
    if (args.isDrill) await setMark(deps.disk, args.config, MARKS.drill);
  };
  return createForOwner(args.config, deps.progress.say, () => make(args, { ...deps, confirm }));
}

/** Calls neither the other members nor the member's archive. */
async function makeDirectory(line: CommandLine, make: Make, terminal: SubcommandDeps): Promise<void> {
  const deps = { ...sourceDepsOf(terminal), ancestry: line.isDrill ? undefined : { voters: [], isAlone: true } };
  // Checked early, because reading the source can take long.
  await refuseNonEmpty(line.config, deps.disk);
  const made = await create({ ...line, target: line.config, askOnce: askerOf(line, terminal, deps) }, make, deps);
  printResult({ made, formerData: undefined }, line.config, terminal);
}

/** By default, the member begins with a raised revision. The others heal, or join it if they were restored too. */
async function makeWithSurvey(
  line: CommandLine,
  make: Make,
  { replacesData, isAsEtcdutl, isOfEtcd }: Readonly<Record<"replacesData" | "isAsEtcdutl" | "isOfEtcd", boolean>>,
  terminal: SubcommandDeps,
): Promise<void> {
  const { flags, settings, namesMembers, config: target } = line;
  const deps = sourceDepsOf(terminal);
  if (!replacesData) await refuseNonEmpty(target, deps.disk);
  const listsMembers = isAsEtcdutl && namesMembers && target.initialCluster.length > 1;
  if (!flags.isGiven("bump-revision") && !listsMembers) flags.set("bump-revision", "auto");
  const bumpRevision = flags.text("bump-revision") === "auto" ? "auto" : line.bumpRevision;
  const request: SourceRequest = {
    source: isOwnSource(line) ? "own data" : isOwnArchive(line) ? "archive" : "other",
    replacesData,
    namesMembers,
    listsMembers,
    isOfEtcd,
    make: (config, knownRevision, { askOnce, ...making }) =>
      create({ ...line, config, target, bumpRevision, knownRevision, askOnce }, make, making),
  };
  const place = settings.archive?.place;
  const archive = place && new ThreadedArchive({ place, recipients: [], identities: [] });
  const own = {
    env: createNodeEnv(),
    archive,
    isLossConfirmed: isOn(flags, "--confirm-lost"),
    askOnce: askerOf(line, terminal, deps),
    refuseRunning: () => refuseRunningMember(target, deps.sourceDisk),
  };
  const restored = await withPeers(settings, deps, (peers) =>
    restoreSource(settings, request, { ...deps, ...peers, ...own }),
  ).finally(() => archive?.close());
  if (restored === undefined) terminal.out(FINISHED);
  else printResult(restored, target, terminal);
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

/** Another --data-dir is a copy beside the member of the variables, and must get neither that member's log nor its address. */
function isMemberOfVariables(dataDir: string | undefined, err: (text: string) => void): boolean {
  const { ETCD_CONFIG_FILE: file, ETCD_DATA_DIR: memberDir } = process.env;
  if (!file && readEnvironment(process.env, new Map(), { warnings: [], ignored: [] }).size === 0) return false;
  if (dataDir === undefined || (!file && memberDir && resolve(memberDir) === resolve(dataDir))) return true;
  err(
    "note: a restore into another directory ignores the ETCD_* variables. To restore their member, name its directory with ETCD_DATA_DIR instead of --data-dir\n",
  );
  return false;
}

/** Returns the settings with which a member starts, from --config-file, its flags or its variables. Throws ConfigError. */
function memberSettings(
  given: ReadonlyMap<string, string>,
  memberWords: readonly string[],
  takesVariables: boolean,
  err: (text: string) => void,
): Config | undefined {
  const path = given.get("config-file");
  const hasOnlyVariables = path === undefined && memberWords.length === 0;
  if (hasOnlyVariables && !(takesVariables && isMemberOfVariables(given.get("data-dir"), err))) return undefined;
  const shared = newMemberFlags.filter(({ name }) => given.has(name)).map(({ name }) => `--${name}=${given.get(name)}`);
  // As with a file, the flags of this command override the variables afterwards.
  const words = hasOnlyVariables ? [] : [...memberWords, ...(path === undefined ? shared : [`--config-file=${path}`])];
  const env = path === undefined ? process.env : given.has("data-dir") ? {} : imageEnvironment();
  const parsed = parseConfig(words, env, (file) => decodeText(readFileSync(file)));
  if (path === "" || parsed.kind !== "run") throw new Error("flag needs an argument: --config-file");
  const { config } = parsed;
  // Each member would otherwise become a cluster of its own.
  if (config.discovery !== undefined && !given.has("initial-cluster")) {
    throw new Error(`${path ?? "this member"} finds the members by discovery: name all of them with --initial-cluster`);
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
function argumentsOf(invocation: Invocation, noSource: string, takesVariables: boolean): CommandLine {
  const { args: words, flags, deps, command } = invocation;
  const { given } = flags;
  const operands = command.takesMemberFlags ? operandsIn(words) : [...words.keys()];
  const args = words.filter((_, at) => operands.includes(at));
  const memberWords = words.filter((_, at) => !operands.includes(at));
  checkSyntax({ ...invocation, args: memberWords });
  const isDrill = given.has("drill") && flags.bool("drill");
  const inFile = memberSettings(given, memberWords, takesVariables && !isDrill, deps.err);
  // Among all flags of a member, --initial-cluster is only a setting, and does not say that the others are restored too.
  const namesMembers = given.has("initial-cluster") && memberWords.length === 0;
  const ofFile = new Map(isDrill ? valuesOfDrill(inFile, given) : inFile && valuesOf(inFile));
  const value = (name: string): string => given.get(name) ?? ofFile.get(name) ?? flags.text(name);
  if (value("data-dir") === "") throw new Error(NO_DATA_DIR);
  const source = onlyArgument(args, noSource);
  const bumpRevision = bumpRevisionOf(flags.text("bump-revision"), flags.bool("mark-compacted"));
  const own = configOf(Object.fromEntries(newMemberFlags.map(({ name }) => [name, value(name)])), imageEnvironment());
  checkInitialCluster(own);
  const join = isDrill || namesMembers ? undefined : inFile?.join;
  // Each initial member would otherwise become a cluster of its own.
  const config = join ? asInitialMember({ ...own, join }) : own;
  const settings = inFile && !isDrill ? { ...config, peerTls: inFile.peerTls, archive: inFile.archive } : config;
  return { source, config, settings, bumpRevision, isDrill, namesMembers, flags };
}

function bumpRevisionOf(text: string, isMarked: boolean): CommandLine["bumpRevision"] {
  if (text === "auto") return text;
  const amount = wholeNumber("bump-revision", text);
  if (amount > 0 && !isMarked) throw badArguments("--mark-compacted required if --bump-revision > 0");
  if (amount === 0 && isMarked) throw badArguments("--mark-compacted has a meaning only with --bump-revision > 0");
  return amount;
}
