/** The commands that read the data of a stopped member, or a snapshot file, and print one result. */
import { createProgress } from "../../../platform/logging/progress.ts";
import type { Invocation, RunWithStores } from "../command.ts";
import type { SubcommandDeps } from "../deps.ts";
import { UsageError } from "../failure.ts";
import { type OutputField, outputFormatOf, written } from "../terminal/write-out.ts";
import type { StoppedDeps } from "./stopped-member.ts";
import { waitUntilUnused } from "./stored-data.ts";

export interface DataArguments {
  readonly path: string;
  readonly walDir: string | undefined;
}

type Read = (
  args: DataArguments,
  deps: StoppedDeps,
  invocation: Invocation<SubcommandDeps>,
) => Promise<readonly OutputField[]>;

export function dataCommand(read: Read): RunWithStores {
  return async (invocation) => {
    const { args, flags, deps } = invocation;
    const [dataDir, walDir] = [flags.given.get("data-dir"), flags.given.get("wal-dir")];
    const paths = dataDir === undefined ? args : [dataDir, ...args];
    const [path] = paths;
    if (path === undefined || paths.length !== 1) throw new UsageError(`accepts 1 path, received ${paths.length}`);
    if (path === "") throw new UsageError("the path is empty");
    const format = outputFormatOf(flags.text("write-out"));
    const progress = createProgress(deps.err, deps.now);
    const stopped = { disk: deps.readOnlyDisk, progress, signal: deps.interruption() };
    if (flags.isGiven("timeout")) await waitUntilUnused(path, walDir, flags.milliseconds("timeout"), stopped);
    deps.out(written(format, await read({ path, walDir }, stopped, invocation)));
    return 0;
  };
}
