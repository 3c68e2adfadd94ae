/** `quorate recover`: an undo whose earlier state comes from an archive or a snapshot file. */

import { abortable } from "../../client/abortable.ts";
import type { Connection } from "../../client/connection.ts";
import { keyBytes, wireRange } from "../../client/key-range.ts";
import { doubtAbout } from "../key-space/past.ts";
import { latestRevision } from "../key-space/readable.ts";
import { isCompacted } from "../key-space/replay.ts";
import { applyUndo, isWritten, stepsOf, type Undo, type UndoProgress } from "../key-space/undo.ts";
import type { Action, Call } from "./command.ts";
import { linesOf } from "./diff.ts";
import { badArguments, CommandFailure, Exit } from "./failure.ts";
import { quoted } from "./go-text.ts";
import { jsonText } from "./json.ts";
import { progressLine } from "./progress-line.ts";

const SHOWN_KEYS = 50;
const SHOWN_LINES = 10;
const SHOWN_WIDTH = 200;

const keysText = (count: number): string => `${count} ${count === 1 ? "key" : "keys"}`;

export const recover: Action = async (call) => {
  const { args, flags, session, printer, deps } = call;
  const isJson = printer.format === "json";
  const say = isJson ? deps.err : deps.out;
  const [source, ...more] = args;
  if (!source || more.length > 0)
    throw badArguments("recover expects one argument: an archive's URL or a snapshot file");
  if (!flags.isGiven("prefix")) throw badArguments('recover needs --prefix; --prefix="" is all keys');
  await deps.loadStores();
  const range = wireRange({ prefix: flags.text("prefix") });
  const connection = await session.connection;
  const atStart = await latestRevision(connection, [range], {});
  const signal = deps.interruption();
  const past = await deps.openPast({ source, flag: (name) => flags.text(name) }, deps, signal);
  try {
    say(`Source: ${past.description}\n`);
    const doubt = doubtAbout(past, atStart);
    if (doubt !== undefined)
      throw new CommandFailure(Exit.failed, `${doubt}. The newest one is --to-revision=${past.revision}`);
    // Without the question, the user sees no change that is made during the replay.
    const seen = flags.bool("yes") ? atStart : await latestRevision(connection, [range], { signal });
    const revisions = [past.revision, seen] as const;
    const [withoutLease, onlyDeleted] = [flags.bool("without-lease"), flags.bool("only-deleted")];
    const undo = { range, revisions, past, keepsNewKeys: true, withoutLease, onlyDeleted };
    const counts = await showDifference(connection, undo, signal, say);
    const total = counts.toBringBack + counts.toSetBack;
    const result: Result = { written: 0, skipped: 0, skippedKeys: [] };
    try {
      if (total === 0) return;
      if (!flags.bool("yes")) await confirm(total, signal, call, say);
      await write(applyUndo(connection, undo, signal), total, result, say);
    } finally {
      if (isJson) printer.lines([jsonText({ revision: past.revision, ...counts, ...result })]);
    }
  } catch (error) {
    if (!isCompacted(error)) throw error;
    throw new CommandFailure(
      Exit.failed,
      "the cluster was compacted meanwhile",
      "Run the command again, without --yes.",
    );
  } finally {
    await past.close();
  }
};

type Recovery = Undo & { readonly withoutLease: boolean };
type Say = (text: string) => void;

interface Result {
  written: number;
  skipped: number;
  skippedKeys: readonly Uint8Array[];
}

/** Returns the numbers of the keys to write, and of those that are left out. */
async function showDifference(connection: Connection, undo: Recovery, signal: AbortSignal, say: Say) {
  const counts = { toBringBack: 0, toSetBack: 0, leaseEnded: 0, held: 0 };
  const heldKeys: string[] = [];
  let total = 0;
  for await (const { steps } of stepsOf(connection, undo, signal)) {
    for (const { kind, key, value, replaced } of steps) {
      if (!isWritten(kind, undo.withoutLease)) {
        if (kind === "leaseGone") counts.leaseEnded++;
        else if (++counts.held <= SHOWN_KEYS) heldKeys.push(quoted(keyBytes(key)));
        continue;
      }
      counts[replaced === undefined ? "toBringBack" : "toSetBack"]++;
      if (++total > SHOWN_KEYS) continue;
      const [name, ...lines] = linesOf({ key, before: replaced, after: value }, SHOWN_WIDTH);
      const rest = lines.length > SHOWN_LINES ? [`  and ${lines.length - SHOWN_LINES} more lines`] : [];
      say(`${[name, ...lines.slice(0, SHOWN_LINES), ...rest].join("\n")}\n`);
    }
  }
  if (total > SHOWN_KEYS) say(`and ${keysText(total - SHOWN_KEYS)} more\n`);
  if (total > 0) say(`${keysText(counts.toBringBack)} to bring back, ${counts.toSetBack} to set back.\n`);
  else say("Nothing to recover. For keys that were already gone then, choose an earlier --to-time or --to-revision.\n");
  if (counts.leaseEnded > 0) {
    say(
      `Left out: ${keysText(counts.leaseEnded)} whose lease has ended. --without-lease brings such keys back for good.\n`,
    );
  }
  if (counts.held > 0) say(`Left out: ${keysText(counts.held)} that another lease holds now: ${heldKeys.join(", ")}\n`);
  return counts;
}

async function confirm(total: number, signal: AbortSignal, { input }: Call, say: Say): Promise<void> {
  say(`Write ${keysText(total)}? [y/N] `);
  const answer = await abortable(input.line(), signal).finally(() => process.stdin.destroy());
  if (/^y(es)?$/i.test(answer?.trim() ?? "")) return;
  throw new CommandFailure(
    Exit.failed,
    "nothing was written",
    answer === undefined ? "--yes skips the question." : undefined,
  );
}

/** Updates `result` after each transaction, so that it is also known after a failure. */
async function write(undoing: AsyncIterable<UndoProgress>, total: number, result: Result, say: Say): Promise<void> {
  const line = progressLine();
  try {
    for await (const { written, skipped, skippedKeys } of undoing) {
      Object.assign(result, { written, skipped, skippedKeys: skippedKeys.map(keyBytes) });
      line.show(written + skipped, total, "keys");
    }
  } finally {
    line.end();
    say(`Recovered ${keysText(result.written)}.\n`);
  }
  if (result.skipped === 0) return;
  const keys = result.skippedKeys.map((key) => quoted(key)).join(", ");
  say(`Skipped ${keysText(result.skipped)} that changed meanwhile: ${keys}\n`);
}
