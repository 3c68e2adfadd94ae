import { exactKey, keyBytes, wireKey } from "../../../client/key-range.ts";
import type { PrefixSize } from "../key-space/prefix-sizes.ts";
import { measureSpace, type SpaceReport } from "../key-space/space.ts";
import { sizeText } from "../size-text.ts";
import type { Action } from "./command.ts";
import { badArguments } from "./failure.ts";
import { quoted } from "./go-text.ts";
import type { Views } from "./printer.ts";
import { progressLine } from "./progress-line.ts";

export const space: Action = async ({ args, flags, session, printer }) => {
  const [prefix = "", ...more] = args;
  const rows = Number(flags.number("limit"));
  if (more.length > 0) throw badArguments("space needs at most one prefix");
  if (rows < 1) throw badArguments("--limit must be at least 1");
  const reader = { connection: await session.connection, session };
  const question = { prefix: wireKey(prefix), separator: wireKey(flags.text("separator")), rows };
  const progress = progressLine();
  try {
    for await (const step of measureSpace(reader, question, reader.connection.closed)) {
      if ("done" in step) progress.show(step.done, step.total, step.unit);
      else {
        progress.end();
        printer.show(viewsOf(step));
      }
    }
  } finally {
    progress.end();
  }
};

function viewsOf(report: SpaceReport): Views {
  const head = ["total", "current", "history", "keys", "old versions", "prefix"];
  const rows = report.rows.map((row) => [
    ...[row.currentBytes + row.historyBytes, row.currentBytes, row.historyBytes].map(sizeText),
    ...[row.keys, row.oldVersions].map(String),
    nameOf(row),
  ]);
  const line = (cells: readonly string[], indent: number): string => {
    const numbers = cells.slice(0, -1).map((cell, at) => cell.padStart(at < 4 ? 8 : 12));
    return `${numbers.join(" ")}  ${"  ".repeat(indent)}${cells.at(-1)}`;
  };
  return {
    simple: () => [
      line(head, 0).toUpperCase(),
      ...rows.map((cells, at) => line(cells, report.rows[at]?.depth ?? 0)),
      `History: revisions ${report.oldestRevision} to ${report.revision}. \`compaction ${report.revision}\` deletes it.`,
      ...(report.isRestricted ? ["Only the keys that this user may read are counted."] : []),
    ],
    table: () => ({ head, rows }),
    json: () => ({ ...report, rows: report.rows.map((row) => ({ ...row, prefix: keyBytes(row.prefix) })) }),
  };
}

function nameOf({ prefix, isKey }: PrefixSize): string {
  if (prefix === "") return "(all keys)";
  const text = exactKey(prefix);
  const name = typeof text === "string" && !/[\p{C}\p{Z}"*]/u.test(text) ? text : quoted(keyBytes(prefix));
  return isKey ? name : `${name}*`;
}
