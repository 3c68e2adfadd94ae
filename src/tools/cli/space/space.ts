import { exactKey, keyBytes, wireKey } from "../../../client/key-range.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { badArguments } from "../failure.ts";
import { flag } from "../flags.ts";
import type { PrefixSize } from "../key-space/prefix-sizes.ts";
import { measureSpace, type SpaceReport } from "../key-space/space.ts";
import { quoted } from "../terminal/go-text.ts";
import { limitText, UNKNOWN_LIMITS } from "../terminal/limit-text.ts";
import type { Views } from "../terminal/printer.ts";
import { progressLine } from "../terminal/progress-line.ts";
import { sizeText } from "../terminal/size-text.ts";

export const space: Command = {
  args: "[PREFIX]",
  about: "print which prefixes use the space, and their quotas",
  notes: ["Reads all values and their history at a moderate pace. Works when the store is full."],
  flags: [
    flag("separator", "what ends a part of a key", "text", "/"),
    flag("limit", "print at most this many prefixes and keys", "number", "20"),
  ],
  examples: ["", "/registry/ --limit 10"],
  run: onCluster(async ({ args, flags, session, printer }) => {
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
  }),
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
      ...(report.quotas?.map((quota) => `Quota of ${nameOf({ ...quota, isKey: false })}: ${limitText(quota)}`) ?? [
        UNKNOWN_LIMITS,
      ]),
    ],
    table: () => ({ head, rows }),
    json: () => ({
      ...report,
      rows: report.rows.map((row) => ({ ...row, prefix: keyBytes(row.prefix) })),
      quotas:
        report.quotas?.map((quota) => ({ ...quota, prefix: keyBytes(quota.prefix), used: quota.used ?? null })) ?? null,
    }),
  };
}

function nameOf({ prefix, isKey }: Pick<PrefixSize, "prefix" | "isKey">): string {
  if (prefix === "") return "(all keys)";
  const text = exactKey(prefix);
  const name = typeof text === "string" && !/[\p{C}\p{Z}"*]/u.test(text) ? text : quoted(keyBytes(prefix));
  return isKey ? name : `${name}*`;
}
