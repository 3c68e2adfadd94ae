import { setTimeout } from "node:timers/promises";
import { keyText, nameText } from "../../../api/key-text.ts";
import type { Action } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { columnLines } from "../terminal/columns.ts";
import type { Views } from "../terminal/printer.ts";
import { clientLabel, NUMBER_COLUMNS, OTHERS } from "../usage/cells.ts";
import { ONLY_ROOT, usageReader } from "../usage/reader.ts";
import { ORDERS, type Order, summaryOf, type UsageLine, type UsageSummary } from "../usage/summary.ts";

export const EVERY_MS = 1_000;
export const CLEAR = "\x1b[H\x1b[J";
/** A narrower terminal gets no columns that have only zeros. */
const WIDE = 120;
const DEFAULT_ROWS = 10;
/** The titles, the gap, the last line and the cursor. */
const OTHER_LINES = 5;

export const topClients: Action = async ({ args, flags, session, printer, deps }) => {
  const order = flags.text("sort");
  const limit = flags.isGiven("limit") ? Number(flags.number("limit")) : undefined;
  if (args.length > 0) throw badArguments("top accepts no arguments. Name the members with --endpoints");
  if (!Object.hasOwn(ORDERS, order)) throw badArguments(`--sort must be one of ${Object.keys(ORDERS).join(", ")}`);
  if (limit !== undefined && limit < 1) throw badArguments("--limit must be at least 1");
  const isLive = process.stdout.isTTY === true && printer.format === "simple";
  const read = await usageReader(session, flags.bool("cluster"));
  let members = await read();
  if (members.every(({ usage }) => typeof usage === "string")) {
    if (members.some(({ usage }) => usage === ONLY_ROOT)) throw new CommandFailure(Exit.failed, ONLY_ROOT);
    const reasons = missingLines(summaryOf(members, "load", 0)).join("\n");
    throw new CommandFailure(Exit.failed, "no member reports its clients", reasons);
  }
  if (!isLive) return printer.show(viewsOf(summaryOf(members, order as Order, limit ?? DEFAULT_ROWS)));
  const interrupted = deps.interruption();
  while (!interrupted.aborted) {
    const missing = members.filter(({ usage }) => typeof usage === "string").length;
    const fitting = Math.max(3, ((process.stdout.rows || 24) - OTHER_LINES - missing) >> 1);
    const width = process.stdout.columns || WIDE;
    const lines = [...viewsOf(summaryOf(members, order as Order, limit ?? fitting), width < WIDE).simple()];
    // Lines that wrap would push the heaviest client off the screen.
    const cut = lines.map((line) => (line.length > width ? `${line.slice(0, width - 1)}…` : line));
    deps.out(`${CLEAR}${cut.join("\n")}\nCtrl-C ends this view.\n`);
    members = await setTimeout(EVERY_MS, undefined, { signal: interrupted }).then(read, () => []);
  }
};

function viewsOf(summary: UsageSummary, isNarrow = false): Views {
  const { total, clients, prefixes, missing } = summary;
  const columns = NUMBER_COLUMNS.filter(
    ([, cell]) => !isNarrow || [...clients, ...prefixes].some((line) => /[1-9]/.test(cell(line))),
  );
  const titles = columns.map(([title]) => title.toUpperCase());
  const cells = (line: UsageLine, label: string, ...more: string[]): string[] => [
    "  ".repeat(line.depth) + keyText(label),
    ...columns.map(([, cell]) => cell(line)),
    ...more,
  ];
  const rows = [
    ["CLIENT", ...titles, "MEMBER", "TYPICAL CALL"],
    ...clients.map((line) =>
      cells(line, clientLabel(line), nameText(line.member), keyText(`${line.method} ${line.prefix}`)),
    ),
    [],
    ["PREFIX", ...titles, "", "TYPICAL CALL"],
    ...prefixes.map((line) => cells(line, line.prefix || OTHERS, "", nameText(line.method))),
  ];
  return {
    simple: () => [...columnLines(rows, (at) => at >= 1 && at <= titles.length), ...missingLines(summary)],
    json: () => ({
      total,
      clients: clients.map((line) => ({ ...line, name: keyText(line.name), prefix: keyText(line.prefix) })),
      prefixes: prefixes.map((line) => ({ ...line, prefix: keyText(line.prefix) })),
      missing,
    }),
  };
}

const missingLines = ({ missing }: UsageSummary): string[] =>
  missing.map(({ member, reason }) => nameText(`The clients of ${member} are missing: ${reason}`));
