import { createProgress } from "../../../platform/logging/progress.ts";
import { type DataArguments, dataCommand } from "../data/data-command.ts";
import type { StoppedDeps } from "../data/stopped-member.ts";
import { readStored } from "../data/stored-data.ts";
import type { SubcommandDeps } from "../deps.ts";
import { sizeText } from "../terminal/size-text.ts";
import { statusOfRows } from "./row-summary.ts";

const statusOf = ({ path, walDir }: DataArguments, deps: StoppedDeps) =>
  readStored(path, walDir, deps, async ({ rows, buckets, bytes }) => ({
    ...(await statusOfRows(rows, buckets, deps)),
    bytes,
  }));

export const status = dataCommand(async (args, deps) => {
  const { hash, revision, keys, bytes, version } = await statusOf(args, deps);
  return [
    { json: "hash", label: "Hash", value: hash, text: hash.toString(16) },
    { json: "revision", label: "Revision", value: revision },
    { json: "totalKey", label: "Keys", heading: "total keys", value: keys },
    { json: "totalSize", label: "Size", heading: "total size", value: bytes, text: sizeText(bytes) },
    { json: "version", label: "Version", value: version },
  ];
});

/** Reads all rows of a snapshot file. Rejects if it is damaged. */
export async function checkedKeyCount(path: string, deps: SubcommandDeps, signal: AbortSignal): Promise<number> {
  const progress = createProgress(deps.err, deps.now);
  return (await statusOf({ path, walDir: undefined }, { disk: deps.readOnlyDisk, progress, signal })).keys;
}
