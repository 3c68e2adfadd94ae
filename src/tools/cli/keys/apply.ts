/** `quorate apply`: the console's import, for the keys of one prefix. */
import type { Connection } from "../../../client/connection.ts";
import { keyBytes, wireKey, wireRange } from "../../../client/key-range.ts";
import type { Action, Call } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit, requestMessage } from "../failure.ts";
import { checkApplyFlags, refusalOfDeletions, refuseFile, showsValues } from "../key-files/apply-rules.ts";
import type { ImportFile } from "../key-files/file-content.ts";
import { checkWrites, isRefusedInPart, rehearse } from "../key-files/import-batch.ts";
import { readImportText } from "../key-files/import-file.ts";
import { ImportMemory } from "../key-files/import-memory.ts";
import { batchesOf, type Plan, planImport } from "../key-files/import-plan.ts";
import { importTextAt } from "../key-files/import-text.ts";
import { SeenPrefix } from "../key-files/seen-prefix.ts";
import { commit, type Write } from "../key-space/commit.ts";
import { isCompacted } from "../key-space/replay.ts";
import { confirm } from "../terminal/confirm.ts";
import { keysText, numberText } from "../terminal/count-text.ts";
import { quoted } from "../terminal/go-text.ts";
import { outputDrained } from "../terminal/output-drained.ts";
import { progressLine } from "../terminal/progress-line.ts";
import { firstLinesOf, keyName, linesOf } from "./diff.ts";
import { checkedPrefix } from "./range-flags.ts";
import { givenRevision, readPair } from "./revisions.ts";

const SHOWN_KEYS = 50;
const NAMED_KEYS = 10;
/** The difference reads so many old values at a time. */
const READ_KEYS = 50;
/** Members may have higher limits than the default ones. A transaction beyond these is not even tried. */
const LARGEST_TRY = { writes: 50_000, bytes: 16 << 20 };
const AGAIN = "Run the command again to see what differs now.";
const REVIEW_AGAIN = "Review a new dry run, and use its revision.";

type Transactions = readonly (readonly Write[])[];

/** Decodes its value for each use, because a buffer for each key would double the memory. */
class FilePut implements Write {
  readonly key: string;
  readonly seen: number;
  readonly lease = 0n;
  readonly #base64: string;

  constructor(key: string, seen: number, base64: string) {
    this.key = key;
    this.seen = seen;
    this.#base64 = base64;
  }

  get value(): Uint8Array {
    return Buffer.from(this.#base64, "base64");
  }
}

export const apply: Action<number> = async (call) => {
  const { flags, session, input, deps } = call;
  const { prefix, path, since, maxDeletes } = argumentsOf(call);
  const [withLeased, deletes, isDryRun] = [flags.bool("with-leased"), flags.bool("delete"), flags.bool("dry-run")];
  const memory = new ImportMemory();
  const file = await fileAt(path, prefix, deletes, memory).catch((error) => refuseFile(call, path, error));
  const connection = await session.connection;
  const signal = deps.interruption();
  const query = {
    connection,
    range: wireRange({ prefix }),
    file,
    memory,
    withLeased,
    isStrict: since !== undefined,
    signal,
  };
  const seen = await SeenPrefix.read(query).catch(explainCompaction);
  if (since !== undefined) await refuseChangesSince(since, seen);
  let plan: Plan;
  try {
    plan = planImport(file, seen.keys, { withLeased, deletes });
  } catch (error) {
    return refuseFile(call, path, error);
  }
  const puts = plan.puts.map(({ key, value, modRevision }) => new FilePut(key, modRevision, value));
  const deletions = plan.deletions.map(({ key, modRevision }) => ({ key, seen: modRevision, value: undefined }));
  const refusal = refusalOfDeletions(deletions.length, plan.inPlace, maxDeletes, keysText, "the prefix and the file");
  // Each kind has its own list, so that many puts cannot hide a deletion.
  for (const writes of [puts, deletions]) {
    // After a wrong prefix, the values would be those of other applications.
    if (refusal !== undefined || !showsValues(call)) showNames(call, writes, nameLine);
    else await showValues(call, writes, seen.revision, signal).catch(explainCompaction);
  }
  showNames(call, plan.skippedPuts, (key) => `${keyName(key)} (differs, but has a lease)`);
  deps.out(summaryOf(plan));
  for (const warning of plan.warnings) deps.err(`Warning: ${warning}\n`);
  // The deletions come last, so that an interrupted rename loses no value.
  const writes = [...puts, ...deletions];
  const dryRunEnd = `This was a dry run at revision ${seen.revision}. Nothing was written.\n`;
  // A pipeline that looks for drift needs no permission to write.
  if (flags.bool("exit-code")) {
    if (refusal !== undefined) deps.err(`Warning: ${refusal.message}\n`);
    deps.out(dryRunEnd);
    return writes.length + plan.skippedPuts.length > 0 ? 1 : 0;
  }
  if (refusal !== undefined) throw refusal;
  const transactions = await transactionsOf(connection, writes, seen, signal);
  if (transactions.length > 1) {
    deps.out(
      `This is too much for one transaction, and takes ${numberText(transactions.length)}. Clients will see the states in between.\n`,
    );
  }
  if (isDryRun) deps.out(dryRunEnd);
  if (isDryRun || writes.length === 0) return 0;
  if (!flags.bool("yes")) await confirm(`Change ${keysText(writes.length)}?`, input, deps.out, signal);
  const revision = await write(connection, seen, transactions, since === undefined ? AGAIN : REVIEW_AGAIN, signal);
  const how = transactions.length === 1 ? "one transaction" : `${numberText(transactions.length)} transactions`;
  deps.out(`Changed ${keysText(writes.length)} in ${how}. The revision is ${revision}.\n`);
  return 0;
};

function argumentsOf(call: Call) {
  const { args, flags } = call;
  const [prefix, path, ...more] = args;
  if (prefix === undefined || path === undefined || more.length > 0) {
    throw badArguments("apply needs a prefix and a file");
  }
  const maxDeletes = checkApplyFlags(call, path);
  return { prefix: checkedPrefix(prefix, flags), path, maxDeletes, since: givenRevision(flags, "if-unchanged-since") };
}

async function fileAt(path: string, prefix: string, deletes: boolean, memory: ImportMemory): Promise<ImportFile> {
  const text = await importTextAt(path, memory);
  const progress = progressLine();
  let file: ImportFile;
  try {
    file = readImportText(text, wireKey(prefix), ({ done, keys, heapBytes }) => {
      memory.setFileKeys(keys, heapBytes);
      progress.show(done, text.length, "characters read");
    });
  } finally {
    progress.end();
  }
  if (deletes && file.incomplete !== undefined) {
    throw new Error(
      `${file.incomplete} --delete would delete the others. If you want that, remove the fields "count" and "more" from the file.`,
    );
  }
  return file;
}

async function refuseChangesSince(revision: number, seen: SeenPrefix): Promise<void> {
  const refusal = (why: string) => new CommandFailure(Exit.failed, why, `Nothing was written. ${REVIEW_AGAIN}`);
  if (revision > seen.revision)
    throw refusal(`the cluster is only at revision ${seen.revision}, so ${revision} is not a revision of this cluster`);
  const keys = await seen.changedSince(revision).catch((error) => {
    if (!isCompacted(error)) throw error;
    throw refusal(`the revision ${revision} is compacted, so it is not known what has changed since`);
  });
  if (keys.length > 0) throw refusal(`the prefix has changed since revision ${revision}: ${namesOf(keys)}`);
}

function explainCompaction(error: unknown): never {
  throw isCompacted(error) ? new CommandFailure(Exit.failed, "the cluster was compacted meanwhile", AGAIN) : error;
}

const nameLine = ({ key, seen, value }: Write): string =>
  `${keyName(key)} (${value === undefined ? "deleted" : seen === 0 ? "new" : "changed"})`;

const moreLine = (count: number): string => (count > 0 ? `and ${keysText(count)} more, which --dry-run shows\n` : "");

function showNames<Item>({ flags, printer, deps }: Call, items: readonly Item[], lineOf: (item: Item) => string): void {
  const shown = flags.bool("dry-run") ? items : items.slice(0, SHOWN_KEYS);
  printer.lines(shown.map(lineOf));
  deps.out(moreLine(items.length - shown.length));
}

async function showValues(
  { flags, session, deps }: Call,
  writes: readonly Write[],
  revision: number,
  signal: AbortSignal,
) {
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
      await outputDrained(signal);
      if (!process.stdout.isTTY) progress.show(done, shown.length, "keys compared");
    }
  } finally {
    progress.end();
  }
  deps.out(moreLine(writes.length - shown.length));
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
async function transactionsOf(
  connection: Connection,
  writes: Write[],
  { requiredGuards: guards }: SeenPrefix,
  signal: AbortSignal,
): Promise<Transactions> {
  if (writes.length === 0) return [];
  const bytes = writes.reduce((sum, { key, value }) => sum + 2 * key.length + (value?.length ?? 0), 0);
  if (writes.length <= LARGEST_TRY.writes && bytes <= LARGEST_TRY.bytes) {
    try {
      await rehearse(connection, writes, signal, { guards });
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
      transactions.push(...(await checkWrites(connection, batch, signal, done === 0 ? guards : [])));
      done += batch.length;
      progress.show(done, writes.length, "keys checked");
    }
  } finally {
    progress.end();
  }
  return transactions;
}

/** Returns the revision of the last transaction. The first transaction checks the whole prefix, and the others their own keys. */
async function write(
  connection: Connection,
  seen: SeenPrefix,
  transactions: Transactions,
  again: string,
  signal: AbortSignal,
) {
  const total = transactions.reduce((sum, { length }) => sum + length, 0);
  let [done, revision] = [0, 0];
  const stopped = (why: string, isKnown = true): CommandFailure => {
    const certain = done === 0 ? "Nothing was written" : `Only ${numberText(done)} of ${keysText(total)} were changed`;
    return new CommandFailure(Exit.failed, why, isKnown ? `${certain}. ${again}` : again);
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
  return `another client has changed ${keysText(keys.length)} meanwhile: ${namesOf(keys)}`;
}

function namesOf(keys: readonly string[]): string {
  const names = keys.slice(0, NAMED_KEYS).map((key) => quoted(keyBytes(key)));
  return `${names.join(", ")}${keys.length > NAMED_KEYS ? ", …" : ""}`;
}
