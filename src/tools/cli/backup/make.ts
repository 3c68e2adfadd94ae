/** The command line of the subcommands that create the data directory of a member: `restore` and `import`. */

import { readFileSync } from "node:fs";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import { type Config, checkInitialCluster, parseConfig } from "../../../server/config/config.ts";
import { ConfigError } from "../../../server/config/flag-values.ts";
import { MARKS, setMark } from "../../../server/datadir/files/markers.ts";
import { createForOwner } from "../../../server/datadir/files/run-by-root.ts";
import { type Made, type MakeDeps, refuseNonEmpty, resultOf } from "../../../server/datadir/recovery/new-member.ts";
import { asInitialMember } from "../../../server/datadir/start/initial-members.ts";
import type { Invocation, RunWithStores } from "../command.ts";
import { configOf } from "../data/member-config.ts";
import type { SubcommandDeps } from "../deps.ts";
import { badArguments, CommandFailure, onlyArgument } from "../failure.ts";
import { type Flags, wholeNumber } from "../flags.ts";
import { newMemberFlags } from "./make-flags.ts";

export interface Arguments {
  /** The path of the data to create the member from. */
  readonly source: string;
  /** The configuration of the new member. */
  readonly config: Config;
  /** The amount by which the latest revision is raised. 0 leaves it unchanged. */
  readonly bumpRevision: number | "auto";
  readonly isDrill: boolean;
  readonly flags: Flags;
}

export interface SourceDeps extends MakeDeps {
  /** The disk with the data to read. It is not changed. */
  readonly sourceDisk: Disk;
}

type Make = (args: Arguments, deps: SourceDeps) => Promise<Made>;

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

async function makeDirectory(args: Arguments, make: Make, deps: SubcommandDeps): Promise<void> {
  const { disk, readOnlyDisk: sourceDisk, openBackend } = deps;
  const progress = createProgress(deps.err, deps.now);
  const signal = deps.interruption();
  // Checked early, because reading the source can take long.
  await refuseNonEmpty(args.config, disk);
  // The marker precedes the log, so no member can start with this data without it.
  const marking = args.isDrill ? { confirm: () => setMark(disk, args.config, MARKS.drill) } : {};
  const made = await createForOwner(args.config, progress.say, () =>
    make(args, { disk, sourceDisk, openBackend, progress, signal, ...marking }),
  );
  const [result = "", ...warnings] = resultOf(made, args.config);
  for (const warning of warnings) deps.err(`${warning}\n`);
  deps.out(`${result}\n`);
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
function argumentsOf({ args, flags, deps }: Invocation, noSource: string): Arguments {
  const { given } = flags;
  const inFile = configInFile(given, deps.err);
  const isDrill = given.has("drill") && flags.bool("drill");
  const ofFile = new Map(isDrill ? valuesOfDrill(inFile, given) : inFile && valuesOf(inFile));
  const value = (name: string): string => given.get(name) ?? ofFile.get(name) ?? flags.text(name);
  if (value("data-dir") === "") throw new Error('required flag(s) "data-dir" not set');
  const source = onlyArgument(args, noSource);
  const bumpRevision = bumpRevisionOf(flags.text("bump-revision"), flags.bool("mark-compacted"));
  const own = configOf(Object.fromEntries(newMemberFlags.map(({ name }) => [name, value(name)])), imageEnvironment());
  checkInitialCluster(own);
  const join = isDrill || given.has("initial-cluster") ? undefined : inFile?.join;
  // Each initial member would otherwise become a cluster of its own.
  const config = join ? asInitialMember({ ...own, join }) : own;
  return { source, config, bumpRevision, isDrill, flags };
}

function bumpRevisionOf(text: string, isMarked: boolean): Arguments["bumpRevision"] {
  if (text === "auto") return text;
  const amount = wholeNumber("bump-revision", text);
  if (amount > 0 && !isMarked) throw badArguments("--mark-compacted required if --bump-revision > 0");
  if (amount === 0 && isMarked) throw badArguments("--mark-compacted has a meaning only with --bump-revision > 0");
  return amount;
}
