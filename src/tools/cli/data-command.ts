/** The subcommands that read the data of a stopped member, or a snapshot file, and print one result. */
import { parseArgs } from "node:util";
import { createProgress } from "../../platform/logging/progress.ts";
import { etcdutlCommand, HELP, TEXT, UsageError, wholeNumber } from "./command-line.ts";
import { durationMs } from "./etcdctl/flags.ts";
import type { StoppedDeps } from "./stopped-member.ts";
import { waitUntilUnused } from "./stored-data.ts";
import type { Run, SubcommandDeps } from "./subcommand.ts";
import { type OutputField, outputFormatOf, written } from "./write-out.ts";

export interface DataArguments {
  readonly path: string;
  readonly walDir: string | undefined;
  /** 0 if it is not given. */
  readonly revision: number;
}

interface DataCommand {
  readonly usage: string;
  /** A flag that only this command has. --data-dir is another way to give the path. */
  readonly ownFlag?: "rev" | "data-dir";
  readonly run: (args: DataArguments, deps: StoppedDeps, all: SubcommandDeps) => Promise<readonly OutputField[]>;
}

export function dataCommand({ usage, ownFlag, run }: DataCommand): Run {
  return etcdutlCommand(async (words, deps) => {
    const { values, positionals } = parseArgs({
      args: [...words],
      options: {
        "wal-dir": TEXT,
        "write-out": { ...TEXT, short: "w" },
        output: TEXT,
        timeout: TEXT,
        ...(ownFlag && { [ownFlag]: TEXT }),
        help: HELP,
      },
      allowPositionals: true,
    });
    if (values.help === true) return deps.out(usage);
    const given = values as Readonly<Record<string, string | undefined>>;
    const {
      "data-dir": dataDir,
      "wal-dir": walDir,
      output = "simple",
      "write-out": formatName = output,
      rev = "0",
      timeout,
    } = given;
    const paths = dataDir === undefined ? positionals : [dataDir, ...positionals];
    const [path] = paths;
    if (path === undefined || paths.length !== 1) {
      throw new UsageError(`accepts 1 path, received ${paths.length} (see --help)`);
    }
    // The short form can be -w=json, too.
    const format = outputFormatOf(formatName.replace(/^=/, ""));
    const args = { path, walDir, revision: wholeNumber("rev", rev) };
    const progress = createProgress(deps.err, deps.now);
    const stopped = { disk: deps.readOnlyDisk, progress, signal: deps.interruption() };
    if (timeout !== undefined) await waitUntilUnused(path, walDir, durationMs("timeout", timeout), stopped);
    const fields = await run(args, stopped, deps);
    deps.out(written(format, fields));
  });
}
