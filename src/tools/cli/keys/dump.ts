/** `quorate dump`: the console's export, on the standard output. */
import { wireKey, wireRange } from "../../../client/key-range.ts";
import type { Action } from "../connection/on-cluster.ts";
import { CommandFailure, Exit, onlyArgument } from "../failure.ts";
import { ExportedKeys, jsonExport } from "../key-files/export-file.ts";
import { yamlExport } from "../key-files/yaml-export.ts";
import { pagesOf } from "../key-space/range-reader.ts";
import { countKeys, latestRevision } from "../key-space/readable.ts";
import { isCompacted } from "../key-space/replay.ts";
import { keysText } from "../terminal/count-text.ts";
import { outputDrained } from "../terminal/output-drained.ts";
import { progressLine } from "../terminal/progress-line.ts";
import { checkedPrefix } from "./range-flags.ts";
import { givenRevision } from "./revisions.ts";

export const dump: Action = async ({ args, flags, session, printer, deps }) => {
  const prefix = checkedPrefix(onlyArgument(args, "dump needs one prefix"), flags);
  const ranges = [wireRange({ prefix })];
  const isYaml = printer.format === "simple";
  if (!isYaml && printer.format !== "json")
    throw new CommandFailure(Exit.badFeature, `${printer.format} not supported as output format`, "Use yaml or json.");
  const asked = givenRevision(flags, "rev");
  const connection = await session.connection;
  const options = { revision: asked ?? (await latestRevision(connection, ranges, {})), signal: connection.closed };
  const keys = new ExportedKeys(flags.bool("with-leased"));
  const progress = progressLine();
  // A part of a file in YAML looks complete, and `apply --delete` would delete the rest. So nothing is printed before the end.
  const withheld: string[] = [];
  try {
    // This fails before any output if the user may read only a part of the prefix.
    const total = await countKeys(connection, ranges, options);
    const pages = keys.of(pagesOf(connection, ranges, options));
    const start = wireKey(prefix);
    for await (const text of isYaml ? yamlExport(pages, start) : jsonExport(pages, options.revision, start)) {
      if (isYaml) withheld.push(text);
      else deps.out(text);
      await outputDrained();
      if (isYaml || !process.stdout.isTTY) progress.show(keys.exported + keys.skipped, total, "keys");
    }
  } catch (error) {
    if (!isCompacted(error) || asked !== undefined) throw error;
    throw new CommandFailure(Exit.failed, "the cluster was compacted meanwhile", "Run the command again.");
  } finally {
    progress.end();
  }
  for (const text of withheld) deps.out(text);
  deps.err(`Dumped ${keysText(keys.exported)} of revision ${options.revision}.\n`);
  if (isYaml && keys.leaseWarning !== undefined) deps.err(`Warning: ${keys.leaseWarning}\n`);
  if (keys.skipped > 0) deps.err(`Skipped ${keysText(keys.skipped)} with a lease. --with-leased includes such keys.\n`);
};
