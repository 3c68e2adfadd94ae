/** `quorate recover`: an undo whose earlier state comes from an archive or a snapshot file. */

import { abortable } from "../../client/abortable.ts";
import type { Connection } from "../../client/connection.ts";
import { keyBytes, wireRange } from "../../client/key-range.ts";
import { doubtAbout } from "../key-space/past.ts";
import { latestRevision } from "../key-space/readable.ts";
import { isCompacted } from "../key-space/replay.ts";
import { applyUndo, stepsOf, type Undo } from "../key-space/undo.ts";
import type { Action, Call } from "./command.ts";
import { linesOf } from "./diff.ts";
import { badArguments, CommandFailure, Exit } from "./failure.ts";
import { quoted } from "./go-text.ts";
import { progressLine } from "./progress-line.ts";

const SHOWN_KEYS = 50;
const SHOWN_LINES = 10;
const SHOWN_WIDTH = 200;

const keysText = (count: number): string => `${count} ${count === 1 ? "key" : "keys"}`;

export const recover: Action = async (call) => {
  const { args, flags, session, deps } = call;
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
    deps.out(`Source: ${past.description}\n`);
    const doubt = doubtAbout(past, atStart);
    if (doubt !== undefined) throw new CommandFailure(Exit.failed, doubt);
    // Without the question, the user sees no change that is made during the replay.
    const seen = flags.bool("yes") ? atStart : await latestRevision(connection, [range], { signal });
    const revisions = [past.revision, seen] as const;
    const undo = { range, revisions, past, keepsNewKeys: true, withoutLease: flags.bool("without-lease") };
    const total = await showDifference(connection, undo, signal, call);
    if (total === 0) return;
    if (!flags.bool("yes")) await confirm(total, signal, call);
    await write(connection, undo, total, signal, call);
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

/** Returns the number of keys to write. */
async function showDifference(
  connection: Connection,
  undo: Recovery,
  signal: AbortSignal,
  { deps }: Call,
): Promise<number> {
  const counts = { restore: 0, revert: 0, remove: 0, leaseGone: 0 };
  let total = 0;
  for await (const { steps } of stepsOf(connection, undo, signal)) {
    for (const { kind, key, value, replaced } of steps) {
      counts[kind]++;
      if ((kind === "leaseGone" && !undo.withoutLease) || ++total > SHOWN_KEYS) continue;
      const [name, ...lines] = linesOf({ key, before: replaced, after: value }, SHOWN_WIDTH);
      const rest = lines.length > SHOWN_LINES ? [`  and ${lines.length - SHOWN_LINES} more lines`] : [];
      deps.out(`${[name, ...lines.slice(0, SHOWN_LINES), ...rest].join("\n")}\n`);
    }
  }
  if (total > SHOWN_KEYS) deps.out(`and ${keysText(total - SHOWN_KEYS)} more\n`);
  if (total > 0) deps.out(`${keysText(total - counts.revert)} to bring back, ${counts.revert} to set back.\n`);
  else
    deps.out(
      "Nothing to recover. For keys that were already gone then, choose an earlier --to-time or --to-revision.\n",
    );
  if (counts.leaseGone > 0 && !undo.withoutLease) {
    deps.out(
      `Left out: ${keysText(counts.leaseGone)} whose lease has ended. --without-lease brings such keys back for good.\n`,
    );
  }
  return total;
}

async function confirm(total: number, signal: AbortSignal, { deps, input }: Call): Promise<void> {
  deps.out(`Write ${keysText(total)}? [y/N] `);
  const answer = await abortable(input.line(), signal).finally(() => process.stdin.destroy());
  if (/^y(es)?$/i.test(answer?.trim() ?? "")) return;
  throw new CommandFailure(
    Exit.failed,
    "nothing was written",
    answer === undefined ? "--yes skips the question." : undefined,
  );
}

async function write(connection: Connection, undo: Recovery, total: number, signal: AbortSignal, { deps }: Call) {
  const line = progressLine();
  let result = { written: 0, skipped: 0, skippedKeys: [] as readonly string[] };
  try {
    for await (result of applyUndo(connection, undo, signal)) line.show(result.written + result.skipped, total, "keys");
  } finally {
    line.end();
    deps.out(`Recovered ${keysText(result.written)}.\n`);
  }
  if (result.skipped === 0) return;
  const keys = result.skippedKeys.map((key) => quoted(keyBytes(key))).join(", ");
  deps.out(`Skipped ${keysText(result.skipped)} that changed meanwhile: ${keys}\n`);
}
