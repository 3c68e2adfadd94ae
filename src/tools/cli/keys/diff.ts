import { styleText } from "node:util";
import type { Connection } from "../../../client/connection.ts";
import { keyBytes, type WireRange, wireRange } from "../../../client/key-range.ts";
import { RequestError } from "../../../client/request-error.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { flag } from "../flags.ts";
import { latestRevision } from "../key-space/readable.ts";
import { clamped, quoted } from "../terminal/go-text.ts";
import { hasSameValue, sideBySide, withValues } from "./revisions.ts";

const SHOWN_LINES = 10;
const SHOWN_WIDTH = 200;

interface Changed {
  readonly key: string;
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array | undefined;
}

export const diff: Command = {
  args: "PREFIX",
  about: "print what has changed between two revisions",
  flags: [
    flag("rev", "the first revision (required)", "number"),
    flag("to", "the second revision (default: the latest)", "number"),
  ],
  examples: ["/config/ --rev 120"],
  run: onCluster(async ({ args, flags, session, printer, deps }) => {
    const [prefix = "", ...more] = args;
    const from = clamped(flags.number("rev"));
    if (more.length > 0) throw badArguments("diff needs one prefix");
    if (from <= 0) throw badArguments("diff needs --rev, the revision to compare with");
    const connection = await session.connection;
    const range = wireRange({ prefix });
    try {
      const to = clamped(flags.number("to")) || (await latestRevision(connection, [range], {}));
      for await (const changed of changes(connection, range, from, to)) {
        const { key, before, after } = changed;
        if (printer.format === "simple") for (const line of linesOf(changed)) deps.out(`${line}\n`);
        else {
          printer.show({
            simple: () => [],
            json: () => ({ key: keyBytes(key), before: before ?? null, after: after ?? null }),
          });
        }
      }
    } catch (error) {
      if (!(error instanceof RequestError) || error.reason !== "compacted") throw error;
      throw new CommandFailure(Exit.failed, error.message, "Choose a later --rev: the older history is deleted");
    }
  }),
};

/** Values are read only for keys that were written in between. */
async function* changes(connection: Connection, range: WireRange, from: number, to: number): AsyncGenerator<Changed> {
  for await (const found of sideBySide(connection, range, [from, to])) {
    if (found.before?.modRevision === found.after?.modRevision) continue;
    const both = await withValues(connection, found, [from, to]);
    if (!hasSameValue(both)) yield { key: both.key, before: both.before?.value, after: both.after?.value };
  }
}

/** The key, and the lines of the value that have changed. */
export function linesOf({ key, before, after }: Changed, width = Infinity): string[] {
  const cut = (line: string): string => (line.length > width ? `${line.slice(0, width)}…` : line);
  const [old, present] = [textLines(before), textLines(after)];
  let start = 0;
  while (start < Math.min(old.length, present.length) && old[start] === present[start]) start++;
  let end = 0;
  while (end < Math.min(old.length, present.length) - start && old.at(-1 - end) === present.at(-1 - end)) end++;
  const what = before === undefined ? " (new)" : after === undefined ? " (deleted)" : "";
  return [
    styleText("bold", `${keyName(key)}${what}`),
    ...old.slice(start, old.length - end).map((line) => styleText("red", `- ${cut(line)}`)),
    ...present.slice(start, present.length - end).map((line) => styleText("green", `+ ${cut(line)}`)),
  ];
}

export const keyName = (key: string): string => (key.includes("\n") ? quoted(keyBytes(key)) : shownText(keyBytes(key)));

/** Like `linesOf`, but short enough for the preview of many keys. */
export function firstLinesOf(changed: Changed): string[] {
  const lines = linesOf(changed, SHOWN_WIDTH);
  const rest = lines.splice(1 + SHOWN_LINES);
  return rest.length > 0 ? [...lines, `  and ${rest.length} more lines`] : lines;
}

const textLines = (value: Uint8Array | undefined): string[] =>
  value === undefined ? [] : shownText(value).split("\n");

/** Bytes that are no text would confuse the terminal. */
function shownText(bytes: Uint8Array): string {
  const text = Buffer.from(bytes).toString();
  return /[^\P{Cc}\t\n]|[\p{Bidi_Control}\u2028\u2029\ufeff\ufffd]/u.test(text) ? quoted(bytes) : text;
}
