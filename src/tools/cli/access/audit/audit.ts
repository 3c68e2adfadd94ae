import { keyOfText } from "../../../../api/key-text.ts";
import type { Run } from "../../command.ts";
import { checkedUsage, messageOf, UsageError } from "../../failure.ts";
import { type Flags, wholeNumber } from "../../flags.ts";
import { wantsJson } from "../../shared-flags.ts";
import { columnLines } from "../../terminal/columns.ts";
import { parseTime } from "../../terminal/parse-time.ts";
import { recoverAdvice } from "./recover-advice.ts";
import { type AuditQuery, type Findings, isAskedKey, type StoredLine, search } from "./search.ts";

const SHOWN_KEYS = 3;

function questionOf(flags: Flags): AuditQuery {
  const { key, prefix, client, since } = Object.fromEntries(flags.given);
  const [onlyDeleted, onlyDenied] = [flags.bool("deleted"), flags.bool("denied")];
  const limit = wholeNumber("limit", flags.text("limit"));
  if (key !== undefined && prefix !== undefined) throw new Error("choose --key or --prefix");
  if (onlyDeleted && onlyDenied) throw new Error("choose --deleted or --denied: a denied call deletes nothing");
  if (key === "" || client === "") throw new Error(`--${key === "" ? "key" : "client"} is empty`);
  if (limit < 1) throw new Error("--limit must be at least 1");
  return {
    key: keyOfText(key ?? prefix ?? ""),
    isPrefix: key === undefined,
    onlyDeleted,
    onlyDenied,
    client,
    since: since === undefined ? "" : timeOf(since),
    limit,
  };
}

function timeOf(text: string): string {
  const time = parseTime(text, Date.now(), "optional");
  if (!Number.isNaN(time)) return new Date(time).toISOString();
  throw new Error(`--since must be a duration such as 48h, or a time such as 2026-01-31T03:00Z, not "${text}"`);
}

export const audit: Run = async ({ args: paths, flags, deps: { out, err } }) => {
  if (paths.length === 0) throw new UsageError("name the file of --audit-log of at least one member");
  const question = checkedUsage(() => questionOf(flags));
  const isJson = wantsJson(flags);
  try {
    const findings = await search(paths, question);
    const { lines, beginsAt, unreadable } = findings;
    if (beginsAt === undefined && unreadable > 0) throw new Error("no line is that of an audit log: check the paths");
    const table = () => columnLines([HEAD, ...lines.map((line) => cellsOf(line, question))]);
    if (lines.length > 0) out(textOf(isJson ? lines.map((line) => JSON.stringify(line)) : table()));
    err(textOf(notesOf(findings)));
    if (!isJson) err(textOf(recoverAdvice(lines, question)));
    return lines.length > 0 ? 0 : 1;
  } catch (error) {
    err(textOf([`Error: ${messageOf(error)}`]));
    return 2;
  }
};

/** Members write no control characters, but a file may come from elsewhere. */
const textOf = (lines: readonly string[]): string =>
  lines.map((line) => `${line.replace(/[\p{Cc}\p{Cf}]/gu, "\ufffd")}\n`).join("");

const HEAD = ["TIME", "USER", "ADDRESS", "MEMBER", "OPERATION", "OUTCOME", "REVISION", "WHAT"];

function cellsOf(line: StoredLine, question: AuditQuery): string[] {
  const { time, user, address, via, member, operation, outcome = "", revision = "-", lease, error } = line;
  const listed = (verb: string, keys: readonly string[] = [], more?: StoredLine["morePut"]): string => {
    const asked = keys.filter((key) => isAskedKey(key, question));
    const count = keys.length + (more?.count ?? 0);
    if (asked.length === 0 && more)
      return `${verb}${count} keys, ${more.count} of them from ${more.first} to ${more.last}`;
    const shown = (asked.length > 0 ? asked : keys).slice(0, SHOWN_KEYS);
    return count === 0
      ? ""
      : `${verb}${shown.join(", ")}${count > shown.length ? ` and ${count - shown.length} more` : ""}`;
  };
  const what = [
    listed("deleted ", line.deleted, line.moreDeleted),
    listed("put ", line.put, line.morePut),
    listed("named ", line.keys),
    ...(line.ranges ?? []).slice(0, SHOWN_KEYS).map(([key, end]) => `named [${key}, ${end})`),
    lease && `lease ${lease}`,
    ...Object.entries(line.details ?? {}).map(([name, value]) => `${name} ${value}`),
    error,
    line.repeats && `${line.repeats} more ${line.repeats === 1 ? "time" : "times"} since ${line.since}`,
  ];
  const place = address ?? (via === undefined ? "-" : "?");
  return [
    time,
    user || "-",
    place,
    via ?? member,
    operation,
    outcome,
    String(revision),
    what.filter(Boolean).join("; "),
  ];
}

function notesOf({ lines, hasEarlier, dropped, unreadable, beginsAt }: Findings): string[] {
  const others = [...new Set(lines.flatMap(({ via }) => via ?? []))];
  return [
    lines.length === 0 &&
      `No line matches. The files ${beginsAt === undefined ? "are empty" : `begin at ${beginsAt}`}.`,
    hasEarlier && "Earlier lines match, too. Raise --limit to see them.",
    others.length > 0 && `"?": only ${others.join(", ")} can know the address, and these files lack that line.`,
    dropped > 0 &&
      `Lines that members have dropped, because a file was slow or full, or too many calls failed: ${dropped}.`,
    unreadable > 0 && `Lines that are damaged, or not those of an audit log: ${unreadable}.`,
  ].filter((note) => note !== false);
}
