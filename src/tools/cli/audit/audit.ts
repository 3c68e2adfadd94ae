import { parseArgs } from "node:util";
import { keyOfText } from "../../../api/key-text.ts";
import { columnLines } from "../columns.ts";
import { HELP, ownCommand, TEXT, wholeNumber } from "../command-line.ts";
import { examplesOf } from "../etcdctl/catalog.ts";
import { messageOf } from "../etcdctl/failure.ts";
import { parseTime } from "../parse-time.ts";
import type { Terminal } from "../subcommand.ts";
import { recoverAdvice } from "./recover-advice.ts";
import { type Findings, isAskedKey, type Question, type StoredLine, search } from "./search.ts";

const USAGE = `Usage: quorate audit [flags] FILE...

  Searches the files of --audit-log, and their rotated files. Name those of all
  members: only the member that has received a request knows its address.

${examplesOf(["audit"])}

  --key KEY        lines about this key; \\xNN stands for a byte
  --prefix PREFIX  lines about the keys that begin with it
  --deleted        only deletions, also by a range, a transaction or a lease
  --denied         only denials
  --client NAME    only this user, host, or host:port
  --since TIME     such as 90m, "2 days ago", or 2026-01-31T03:00Z
  --limit N        the latest N lines (100)
  --json           print the lines of the files
  --help           print this and exit

  After the table, stderr has the command that undoes its latest deletion.

  Exit code: 0 if a line matches, 1 if none does, 2 after an error.

Fields of a line:
  time, member     when and where it was written
  user, address    the client; a certificate's name counts as the user. Both
                   are missing if the member has acted itself
  via              instead of the address: the member that has received a
                   deletion or a membership change. All members record it,
                   with the same "id"
  operation        the gRPC method, LeaseExpire, or LeaseEnd (revoked or expired
                   at another member). DroppedLines counts missing "lines".
                   ClientTLS, PeerTLS, HTTP and Join are denials before a call
  outcome, error   ok, denied, failed, or unknown: a later line has the keys
                   if they were changed after all
  revision         of the store after the call
  put, deleted     the changed keys. Beyond 256 KiB, morePut and moreDeleted
                   have the count, the first and the last of the others
  keys, ranges     the first 4 KiB that a call without such a change has named
  lease, details   its lease; the user, role, member or alarm that it names
  repeats, since   the number of further denials or failures like an earlier
                   line, and the time of the first. The port is * if they came
                   from several connections

  Unprintable bytes and backslashes are written as \\xNN. A key ends with \\...
  after 1,024 bytes. Lines are not synced, so a crash can lose the last ones.
`;

const SHOWN_KEYS = 3;
const BOOL = { type: "boolean", default: false } as const;
const OPTIONS = {
  ...{ key: TEXT, prefix: TEXT, client: TEXT, since: TEXT, limit: TEXT },
  ...{ deleted: BOOL, denied: BOOL, json: BOOL, help: HELP },
};

function parse(args: string[]) {
  const { values, positionals: paths } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  if (values.help) return "help";
  const { key, prefix, client, since } = values;
  const limit = wholeNumber("limit", values.limit ?? "100");
  if (paths.length === 0) throw new Error("name the file of --audit-log of at least one member");
  if (key !== undefined && prefix !== undefined) throw new Error("choose --key or --prefix");
  if (values.deleted && values.denied) throw new Error("choose --deleted or --denied: a denied call deletes nothing");
  if (key === "" || client === "") throw new Error(`--${key === "" ? "key" : "client"} is empty`);
  if (limit < 1) throw new Error("--limit must be at least 1");
  const question: Question = {
    key: keyOfText(key ?? prefix ?? ""),
    isPrefix: key === undefined,
    onlyDeleted: values.deleted,
    onlyDenied: values.denied,
    client,
    since: since === undefined ? "" : timeOf(since),
    limit,
  };
  return { paths, question, isJson: values.json };
}

function timeOf(text: string): string {
  const time = parseTime(text, Date.now(), "optional");
  if (!Number.isNaN(time)) return new Date(time).toISOString();
  throw new Error(`--since must be a duration such as 48h, or a time such as 2026-01-31T03:00Z, not "${text}"`);
}

export const audit = ownCommand(USAGE, parse, async ({ paths, question, isJson }, { out, err }: Terminal) => {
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
});

/** Members write no control characters, but a file may come from elsewhere. */
const textOf = (lines: readonly string[]): string =>
  lines.map((line) => `${line.replace(/[\p{Cc}\p{Cf}]/gu, "\ufffd")}\n`).join("");

const HEAD = ["TIME", "USER", "ADDRESS", "MEMBER", "OPERATION", "OUTCOME", "REVISION", "WHAT"];

function cellsOf(line: StoredLine, question: Question): string[] {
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
