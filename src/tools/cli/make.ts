/** The command line of the subcommands that create the data directory of a member: `restore` and `import`. */

import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import type { Disk } from "../../../storage/disk/disk.ts";
import { createProgress } from "../../platform/logging/progress.ts";
import { type Config, checkInitialCluster, parseConfig } from "../../server/config/config.ts";
import { boolOf } from "../../server/config/flag-values.ts";
import { MARKS, setMark } from "../../server/datadir/files/markers.ts";
import { createForOwner } from "../../server/datadir/files/run-by-root.ts";
import { type Made, type MakeDeps, refuseNonEmpty, resultOf } from "../../server/datadir/recovery/new-member.ts";
import { asInitialMember } from "../../server/datadir/start/initial-members.ts";
import { configOf, etcdutlCommand, UsageError, wholeNumber } from "./command-line.ts";
import { examplesOf } from "./etcdctl/catalog.ts";
import { MEMBER_OPTIONS, type Option, SHARED_OPTIONS } from "./make-options.ts";
import type { Run } from "./subcommand.ts";

export interface Arguments {
  /** The path of the data to create the member from. */
  readonly source: string;
  /** The configuration of the new member. */
  readonly config: Config;
  /** The amount by which the latest revision is raised. 0 leaves it unchanged. */
  readonly bumpRevision: number | "auto";
  readonly isDrill: boolean;
  readonly skipHashCheck: boolean;
  readonly etcdWalDir: string | undefined;
  /** The flags on the command line. */
  readonly given: ReadonlyMap<string, string>;
}

export interface SourceDeps extends MakeDeps {
  /** The disk with the data to read. It is not changed. */
  readonly sourceDisk: Disk;
}

interface Maker {
  /** The names under which the command can be called. */
  readonly names: readonly string[];
  readonly usage: string;
  readonly about: readonly string[];
  readonly ownOptions: readonly Option[];
  /** The error if the command line does not name exactly one source. */
  readonly noSource: string;
  readonly make: (args: Arguments, deps: SourceDeps) => Promise<Made>;
}

export function makerCommand(maker: Maker): Run {
  const options = [...SHARED_OPTIONS, ...maker.ownOptions];
  return etcdutlCommand(async (words, deps) => {
    const parsed = parse(options, words);
    if (parsed === "help") return deps.out(usageOf(maker, options));
    const defaults = options.map(([name, fallback]) => [name, fallback] as const);
    const inFile = configInFile(parsed.values, deps.err);
    const isDrill = checkedBool("drill", parsed.values.get("drill") ?? "false");
    const ofMember = isDrill ? valuesOfDrill(inFile, parsed.values) : inFile && valuesOf(inFile);
    const values = new Map([...defaults, ...(ofMember ?? []), ...parsed.values]);
    const given = { ...argumentsOf(values, parsed.sources, maker.noSource), isDrill, given: parsed.values };
    const join = isDrill || parsed.values.has("initial-cluster") ? undefined : inFile?.join;
    // Each founder would otherwise become a cluster of its own.
    const args = join ? { ...given, config: asInitialMember({ ...given.config, join }) } : given;
    const { disk, readOnlyDisk: sourceDisk, openBackend } = deps;
    const progress = createProgress(deps.err, deps.now);
    const signal = deps.interruption();
    // Checked early, because reading the source can take long.
    await refuseNonEmpty(args.config, disk);
    // The marker precedes the log, so no member can start with this data without it.
    const marking = isDrill ? { confirm: () => setMark(disk, args.config, MARKS.drill) } : {};
    const made = await createForOwner(args.config, progress.say, () =>
      maker.make(args, { disk, sourceDisk, openBackend, progress, signal, ...marking }),
    );
    const [result = "", ...warnings] = resultOf(made, args.config);
    for (const warning of warnings) deps.err(`${warning}\n`);
    deps.out(`${result}\n`);
  });
}

function usageOf({ names, usage, about }: Maker, options: readonly Option[]): string {
  const lines = [`Usage: quorate ${usage} --data-dir DIR [flags]`, "", ...about, "", examplesOf(names), ""];
  for (const [name, fallback, help] of options) {
    lines.push(`  --${name}${fallback === "false" || fallback === "" ? "" : ` '${fallback}'`}`, `        ${help}`);
  }
  return [...lines, "  --help", "        print this and exit", ""].join("\n");
}

/** Returns the flags that are given, and the other words. Throws UsageError. */
function parse(options: readonly Option[], words: readonly string[]) {
  const types = new Map(
    options.map(([name, fallback]) => [name, fallback === "false" ? "boolean" : "string"] as const),
  );
  const { tokens, positionals } = parseArgs({
    args: words.map((word) => (word === "-h" ? "--help" : word)),
    options: { ...Object.fromEntries([...types].map(([name, type]) => [name, { type }])), help: { type: "boolean" } },
    strict: false,
    tokens: true,
  });
  const values = new Map<string, string>();
  for (const token of tokens) {
    if (token.kind !== "option") continue;
    const { name, value } = token;
    if (name === "help") return "help";
    if (!types.has(name)) throw new UsageError(`unknown flag: ${token.rawName} (see --help)`);
    if (types.get(name) === "string" && value === undefined) throw new UsageError(`flag needs an argument: --${name}`);
    values.set(name, value ?? "true");
  }
  return { values, sources: positionals };
}

/** In the image, a relative data directory must be on the volume where the member will look for it. */
const imageEnvironment = () => ({ QUORATE_IN_IMAGE: process.env["QUORATE_IN_IMAGE"] });

/** Returns the settings with which a member starts from --config-file. Throws UsageError and ConfigError. */
function configInFile(given: ReadonlyMap<string, string>, err: (text: string) => void): Config | undefined {
  const path = given.get("config-file");
  if (path === undefined) return undefined;
  const env = given.has("data-dir") ? {} : imageEnvironment();
  const parsed = parseConfig([`--config-file=${path}`], env, (file) => readFileSync(file, "utf8"));
  if (path === "" || parsed.kind !== "run") throw new UsageError("flag needs an argument: --config-file");
  const { config } = parsed;
  // Each member would otherwise become a cluster of its own.
  if (config.discovery !== undefined && !given.has("initial-cluster")) {
    throw new UsageError(`${path} finds the members by discovery: name all of them with --initial-cluster`);
  }
  for (const warning of config.warnings) err(`warning: ${warning}\n`);
  return config;
}

/** The values of MEMBER_OPTIONS. */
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

/** A drill takes only its directory from the file. Its token gives it other ids than any member of production. Throws UsageError. */
export function valuesOfDrill(inFile: Config | undefined, given: ReadonlyMap<string, string>): [string, string][] {
  for (const [name] of MEMBER_OPTIONS) {
    if (name !== "data-dir" && given.has(name))
      throw new UsageError(`--drill creates one member in one directory: leave out --${name}`);
  }
  return Object.entries({ "data-dir": inFile?.dataDir ?? "", "initial-cluster-token": "quorate-drill" });
}

/** Throws UsageError and ConfigError. */
function argumentsOf(
  values: ReadonlyMap<string, string>,
  sources: readonly string[],
  noSource: string,
): Omit<Arguments, "isDrill" | "given"> {
  const value = (name: string): string => values.get(name) ?? "";
  if (value("data-dir") === "") throw new UsageError('required flag(s) "data-dir" not set');
  const [source] = sources;
  if (source === undefined || sources.length !== 1) throw new UsageError(noSource, 128);
  const bumpRevision = bumpRevisionOf(value("bump-revision"), checkedBool("mark-compacted", value("mark-compacted")));
  const config = configOf(Object.fromEntries(MEMBER_OPTIONS.map(([name]) => [name, value(name)])), imageEnvironment());
  checkInitialCluster(config);
  const skipHashCheck = checkedBool("skip-hash-check", value("skip-hash-check") || "false");
  return { source, config, bumpRevision, skipHashCheck, etcdWalDir: value("etcd-wal-dir") || undefined };
}

/** Throws UsageError. */
function bumpRevisionOf(text: string, isMarked: boolean): Arguments["bumpRevision"] {
  if (text === "auto") return text;
  const amount = wholeNumber("bump-revision", text);
  if (amount > 0 && !isMarked) throw new UsageError("--mark-compacted required if --bump-revision > 0", 128);
  if (amount === 0 && isMarked)
    throw new UsageError("--mark-compacted has a meaning only with --bump-revision > 0", 128);
  return amount;
}

export function checkedBool(flag: string, text: string): boolean {
  const parsed = boolOf(text);
  if (parsed !== undefined) return parsed;
  throw new UsageError(`invalid argument "${text}" for "--${flag}" flag: not true or false`);
}
