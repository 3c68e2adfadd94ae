/** `quorate apply`: the console's import, for the keys of one prefix. */
import { createReadStream } from "node:fs";
import type { Connection } from "../../../client/connection.ts";
import { keyBytes, wireKey, wireRange } from "../../../client/key-range.ts";
import type { Action, Call } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit, messageOf, requestMessage } from "../failure.ts";
import type { ImportFile } from "../key-files/file-content.ts";
import { checkWrites, isRefusedInPart, rehearse } from "../key-files/import-batch.ts";
import { readImportFile, refuseLargeFile } from "../key-files/import-file.ts";
import { batchesOf, type Choices, type Plan, planImport } from "../key-files/import-plan.ts";
import { strayKeyAmong } from "../key-files/prefix-check.ts";
import { SeenPrefix } from "../key-files/seen-prefix.ts";
import { commit, type Write } from "../key-space/commit.ts";
import { isCompacted } from "../key-space/replay.ts";
import { confirm } from "../terminal/confirm.ts";
import { keysText, numberText } from "../terminal/count-text.ts";
import { quoted, quotedText } from "../terminal/go-text.ts";
import { progressLine } from "../terminal/progress-line.ts";
import { firstLinesOf, linesOf } from "./diff.ts";
import { readPair } from "./revisions.ts";

const SHOWN_KEYS = 50;
const NAMED_KEYS = 10;
/** The difference reads so many old values at a time. */
const READ_KEYS = 50;
/** Members may have higher limits than the default ones. A transaction beyond these is not even tried. */
const LARGEST_TRY = { writes: 50_000, bytes: 16 << 20 };
const AGAIN = "Run the command again to see what differs now.";

type Transactions = readonly (readonly Write[])[];

export const apply: Action<number> = async (call) => {
  const { flags, session, input, deps } = call;
  const { prefix, path } = argumentsOf(call);
  const [withLeased, deletes] = [flags.bool("with-leased"), flags.bool("delete")];
  const file = await fileAt(path, prefix, deletes);
  const connection = await session.connection;
  const signal = deps.interruption();
  const seen = await SeenPrefix.read({ connection, range: wireRange({ prefix }), file, withLeased, signal }).catch(
    explainCompaction,
  );
  const plan = checkedPlan(path, file, seen, { prefix: wireKey(prefix), withLeased, deletes });
  const puts = plan.puts.map(({ key, value, modRevision }) => ({
    key,
    seen: modRevision,
    value: Buffer.from(value, "base64"),
    lease: 0n,
  }));
  const deletions = plan.deletions.map(({ key, modRevision }) => ({ key, seen: modRevision, value: undefined }));
  // Each kind has its own list, so that many puts cannot hide a deletion.
  for (const writes of [puts, deletions]) await show(call, writes, seen.revision, signal).catch(explainCompaction);
  deps.out(summaryOf(plan));
  for (const warning of plan.warnings) deps.err(`Warning: ${warning}\n`);
  // The deletions come last, so that an interrupted rename loses no value.
  const writes = [...puts, ...deletions];
  if (writes.length === 0) return 0;
  // A pipeline that looks for drift needs no permission to write.
  if (flags.bool("exit-code")) return 1;
  const transactions = await transactionsOf(connection, writes, signal);
  if (transactions.length > 1) {
    deps.out(
      `This is too much for one transaction, and takes ${numberText(transactions.length)}. Clients will see the states in between.\n`,
    );
  }
  if (flags.bool("dry-run")) {
    deps.out("This was a dry run. Nothing was written.\n");
    return 0;
  }
  if (!flags.bool("yes")) await confirm(`Change ${keysText(writes.length)}?`, input, deps.out, signal);
  const revision = await write(connection, seen, transactions, signal);
  const how = transactions.length === 1 ? "one transaction" : `${numberText(transactions.length)} transactions`;
  deps.out(`Changed ${keysText(writes.length)} in ${how}. The revision is ${revision}.\n`);
  return 0;
};

function argumentsOf({ args, flags, printer }: Call) {
  const [prefix, path, ...more] = args;
  if (prefix === undefined || path === undefined || more.length > 0) {
    throw badArguments('apply needs a prefix and a file; the prefix "" is all keys');
  }
  if (printer.format !== "simple") {
    throw new CommandFailure(Exit.badFeature, `${printer.format} not supported as output format`);
  }
  if (flags.bool("exit-code") && !flags.bool("dry-run")) throw badArguments("--exit-code needs --dry-run");
  if (path === "-" && !flags.bool("dry-run") && !flags.bool("yes"))
    throw badArguments("apply cannot ask if the file is the standard input: add --dry-run or --yes");
  if (path === "-" && /^[^:]+$/.test(flags.text("user")) && flags.text("password") === "")
    throw badArguments(
      "apply cannot ask for a password if the file is the standard input: set ETCDCTL_USER=NAME:PASSWORD",
    );
  return { prefix, path };
}

const fileRefusal = (path: string, message: string, advice?: string): CommandFailure =>
  new CommandFailure(Exit.invalidInput, `${path === "-" ? "the standard input" : path}: ${message}`, advice);

/** A pipe has no size that could be checked first. */
async function bytesAt(path: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of path === "-" ? process.stdin : createReadStream(path)) {
    size += chunk.length;
    refuseLargeFile(size);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

async function fileAt(path: string, prefix: string, deletes: boolean): Promise<ImportFile> {
  const refusal = (message: string, advice?: string) => fileRefusal(path, message, advice);
  const progress = progressLine();
  let file: ImportFile;
  try {
    const onProgress = (done: number, total: number): void => progress.show(done, total, "characters read");
    file = readImportFile(await bytesAt(path), wireKey(prefix), onProgress);
  } catch (error) {
    throw refusal(messageOf(error));
  } finally {
    progress.end();
  }
  const start = wireKey(prefix);
  const outside = file.entries.find(({ key }) => !key.startsWith(start));
  if (outside !== undefined) {
    throw refusal(
      `The key ${quoted(keyBytes(outside.key))} in line ${outside.line} does not begin with ${quotedText(prefix)}.`,
      "The keys of this format are whole, and in base64. For another prefix, use the file of `dump -w yaml`.",
    );
  }
  if (deletes && file.incomplete !== undefined) {
    throw refusal(
      file.incomplete,
      '--delete would delete the others. If you want that, remove the fields "count" and "more" from the file.',
    );
  }
  return file;
}

function checkedPlan(path: string, file: ImportFile, seen: SeenPrefix, choices: Choices): Plan {
  let plan: Plan;
  try {
    plan = planImport(file, seen.keys, choices);
  } catch (error) {
    throw fileRefusal(path, messageOf(error));
  }
  if (file.lacksValues && plan.puts.some(({ modRevision }) => modRevision > 0)) {
    const advice = 'Make the file without --keys-only. To empty a value on purpose, write "value":"".';
    throw fileRefusal(path, "The file has no values.", advice);
  }
  const deleted = plan.deletions.map(({ key }) => key);
  const stray = strayKeyAmong(deleted, choices.prefix, file, (key) => seen.keys.has(key));
  if (stray === undefined) return plan;
  throw fileRefusal(
    path,
    `--delete would delete ${quoted(keyBytes(stray))}, which may belong to another folder than the keys of the file.`,
    `Check the prefix ${quoted(keyBytes(choices.prefix))}: that of a folder ends with a slash, and the keys in the file then begin without one. To delete that key, use \`quorate del\`.`,
  );
}

function explainCompaction(error: unknown): never {
  throw isCompacted(error) ? new CommandFailure(Exit.failed, "the cluster was compacted meanwhile", AGAIN) : error;
}

async function show({ flags, session, deps }: Call, writes: readonly Write[], revision: number, signal: AbortSignal) {
  const connection = await session.connection;
  const isWhole = flags.bool("dry-run");
  const shown = isWhole ? writes : writes.slice(0, SHOWN_KEYS);
  const textOf = async ({ key, seen, value }: Write): Promise<string> => {
    const before = seen === 0 ? undefined : (await readPair(connection, { key, revision }, signal)).pair?.value;
    return `${(isWhole ? linesOf : firstLinesOf)({ key, before, after: value }).join("\n")}\n`;
  };
  const progress = progressLine();
  try {
    for (let done = 0; done < shown.length; done += READ_KEYS) {
      deps.out((await Promise.all(shown.slice(done, done + READ_KEYS).map(textOf))).join(""));
      if (!process.stdout.isTTY) progress.show(done, shown.length, "keys compared");
    }
  } finally {
    progress.end();
  }
  if (shown.length < writes.length) {
    deps.out(`and ${keysText(writes.length - shown.length)} more, which --dry-run shows\n`);
  }
}

function summaryOf({ puts, deletions, unchanged, skipped, kept }: Plan): string {
  const added = puts.filter(({ modRevision }) => modRevision === 0).length;
  const [changed, deleted, same] = [puts.length - added, deletions.length, unchanged].map(numberText);
  return [
    `${keysText(added)} to add, ${changed} to change, ${deleted} to delete, ${same} already the same.\n`,
    kept > 0 ? `Kept ${keysText(kept)} that the file lacks. --delete deletes such keys.\n` : "",
    skipped > 0 ? `Skipped ${keysText(skipped)} with a lease. --with-leased includes such keys.\n` : "",
  ].join("");
}

/** Clients cannot ask for the limits of a transaction, so this tries them. Rejects if the cluster would refuse a write. */
async function transactionsOf(connection: Connection, writes: Write[], signal: AbortSignal): Promise<Transactions> {
  const bytes = writes.reduce((sum, { key, value }) => sum + 2 * key.length + (value?.length ?? 0), 0);
  if (writes.length <= LARGEST_TRY.writes && bytes <= LARGEST_TRY.bytes) {
    try {
      await rehearse(connection, writes, signal);
      return [writes];
    } catch (error) {
      if (!isRefusedInPart(error)) throw error;
    }
  }
  const transactions: (readonly Write[])[] = [];
  const progress = progressLine();
  let done = 0;
  try {
    for (const batch of batchesOf(writes)) {
      transactions.push(...(await checkWrites(connection, batch, signal)));
      done += batch.length;
      progress.show(done, writes.length, "keys checked");
    }
  } finally {
    progress.end();
  }
  return transactions;
}

/** Returns the revision of the last transaction. The first transaction checks the whole prefix, and the others their own keys. */
async function write(connection: Connection, seen: SeenPrefix, transactions: Transactions, signal: AbortSignal) {
  const total = transactions.reduce((sum, { length }) => sum + length, 0);
  let [done, revision] = [0, 0];
  const stopped = (why: string, isKnown = true): CommandFailure => {
    const certain = done === 0 ? "Nothing was written" : `Only ${numberText(done)} of ${keysText(total)} were changed`;
    return new CommandFailure(Exit.failed, why, isKnown ? `${certain}. ${AGAIN}` : AGAIN);
  };
  const progress = progressLine();
  try {
    for (const writes of transactions) {
      const outcome = await (done === 0 ? seen.commit(writes) : commit(connection, writes, signal)).catch((error) => {
        throw stopped(requestMessage(error));
      });
      if (outcome.kind === "unknown") {
        const keys = `${numberText(done + 1)} to ${numberText(done + writes.length)} of ${numberText(total)}`;
        throw stopped(`it is not known whether the keys ${keys} were changed: ${outcome.reason}`, false);
      }
      if (outcome.kind !== "written") throw stopped(changedText(outcome.kind === "changed" ? outcome.keys : []));
      done += writes.length;
      revision = outcome.revision;
      progress.show(done, total, "keys written");
    }
  } finally {
    progress.end();
  }
  return revision;
}

function changedText(keys: readonly string[]): string {
  if (keys.length === 0) return "another client has changed keys of the prefix meanwhile";
  const names = keys.slice(0, NAMED_KEYS).map((key) => quoted(keyBytes(key)));
  const rest = keys.length > NAMED_KEYS ? ", …" : "";
  return `another client has changed ${keysText(keys.length)} meanwhile: ${names.join(", ")}${rest}`;
}
