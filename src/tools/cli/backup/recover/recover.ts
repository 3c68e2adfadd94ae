/** `quorate recover`: an undo whose earlier state comes from an archive or a snapshot file. */

import type { Connection } from "../../../../client/connection.ts";
import { keyBytes, wireRange } from "../../../../client/key-range.ts";
import { counted } from "../../../../platform/text.ts";
import type { Command } from "../../command.ts";
import { onCluster } from "../../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit } from "../../failure.ts";
import { flag } from "../../flags.ts";
import { type Merge, openMerge } from "../../key-space/merge.ts";
import { doubtAbout, type OldSite } from "../../key-space/past.ts";
import { latestRevision } from "../../key-space/readable.ts";
import { isCompacted } from "../../key-space/replay.ts";
import { applyUndo, isWritten, type Step, stepsOf, type Undo, type UndoProgress } from "../../key-space/undo.ts";
import { firstLinesOf } from "../../keys/diff.ts";
import { anyPrefixFlag, checkedPrefix } from "../../keys/range-flags.ts";
import { confirm } from "../../terminal/confirm.ts";
import { quoted } from "../../terminal/go-text.ts";
import { jsonText } from "../../terminal/json.ts";
import { progressLine } from "../../terminal/progress-line.ts";
import { pointInTimeFlags } from "../archive-flags.ts";

const SHOWN_KEYS = 50;
const REPORT_MS = 10_000;

const keysText = (count: number): string => counted(count, "key");

export const recover: Command = {
  args: "URL|FILE",
  about: "bring keys back from an archive or a backup",
  notes: [
    "It writes to the running cluster, after it has shown the difference and asked.",
    "It skips keys that change meanwhile, and deletes none, with one exception:",
    "from the snapshot of a superseded member, it takes what that site changed",
    "after the split, deletions too, and leaves out conflicts with the cluster.",
    "A key with a living lease, such as a lock, stays as it is.",
    "With -w json, the result is one object, and the text goes to stderr.",
    "The state is built in the directory for temporary files (TMPDIR).",
  ],
  flags: [
    flag("prefix", "the keys that begin with this", "text"),
    anyPrefixFlag,
    flag("all", "all keys, instead of --prefix"),
    ...pointInTimeFlags,
    flag("only-deleted", "only bring back keys that are missing now; later edits stay"),
    flag("overwrite", "let the changes of a superseded member win their conflicts"),
    flag("without-lease", "also bring back keys whose lease has ended; they never expire"),
    flag("yes", "do not ask"),
  ],
  examples: ["backup.db --prefix /config/ --only-deleted", 's3://backups/prod --prefix /config/ --to-time "10m ago"'],
  run: onCluster(async (call) => {
    const { args, flags, session, printer, deps } = call;
    const isJson = printer.format === "json";
    const say = isJson ? deps.err : deps.out;
    const [source, ...more] = args;
    if (!source || more.length > 0)
      throw badArguments("recover expects one argument: an archive's URL or a snapshot file");
    if (flags.bool("all") === flags.isGiven("prefix"))
      throw badArguments("recover needs either --prefix, or --all for all keys");
    if (flags.isGiven("prefix")) checkedPrefix(flags.text("prefix"), flags, "--prefix");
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
      const { oldSite } = past;
      const overwrites = flags.bool("overwrite");
      if (overwrites && oldSite === undefined)
        throw badArguments("--overwrite needs the snapshot of a superseded member");
      const merge = oldSite && (await openMerge(connection, oldSite, range, seen, signal));
      if (oldSite && merge) say(splitText(oldSite, merge));
      const undo = { range, revisions, past, keepsNewKeys: !merge, withoutLease, onlyDeleted, merge, overwrites };
      const { toDelete, conflicts, ...common } = await showDifference(connection, undo, signal, say);
      const counts = merge ? { ...common, toDelete, conflicts } : common;
      const total = counts.toBringBack + counts.toSetBack + toDelete;
      const result: Result = { written: 0, skipped: 0, skippedKeys: [] };
      try {
        if (total === 0) return;
        if (!flags.bool("yes")) await confirm(`Write ${keysText(total)}?`, call.input, say, signal);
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
  }),
};

type Recovery = Undo & { readonly withoutLease: boolean };
type Say = (text: string) => void;

interface Result {
  written: number;
  skipped: number;
  skippedKeys: readonly Uint8Array[];
}

function splitText({ hasAuthChanges }: OldSite, { split }: Merge): string {
  const advice = "This command copies only keys. To see the rest, start a copy with `quorate restore --drill`.";
  if (split === undefined) {
    return (
      "The file is from a superseded member, and its split from this cluster is not known. So each doubtful key counts as a conflict.\n" +
      `Users and roles may differ too. ${advice}\n`
    );
  }
  const ofUsers = hasAuthChanges ? `The old site has also changed users, roles or authentication. ${advice}\n` : "";
  return `The file is from a superseded member. Only its changes after the split at revision ${split.revision} count.\n${ofUsers}`;
}

function stepText({ key, value, replaced, conflict }: Step): string {
  const [name, ...lines] = firstLinesOf({ key, before: replaced, after: value });
  const title = conflict === undefined ? name : `${name}: CONFLICT, ${conflict}`;
  return `${[title, ...lines].join("\n")}\n`;
}

/** Returns the numbers of the keys to write, and of those that are left out. */
async function showDifference(connection: Connection, undo: Recovery, signal: AbortSignal, say: Say) {
  const counts = { toBringBack: 0, toSetBack: 0, toDelete: 0, conflicts: 0, leaseEnded: 0, held: 0 };
  const heldKeys: string[] = [];
  let withoutConflict = 0;
  let reportAt = performance.now() + REPORT_MS;
  for await (const { compared, steps } of stepsOf(connection, undo, signal)) {
    for (const step of steps) {
      const { kind, key, replaced, conflict } = step;
      if (!isWritten(kind, undo.withoutLease)) {
        if (kind === "leaseGone") counts.leaseEnded++;
        else if (++counts.held <= SHOWN_KEYS) heldKeys.push(quoted(keyBytes(key)));
        continue;
      }
      // The other changes must not push the conflicts out of the list.
      const place = conflict === undefined ? ++withoutConflict : ++counts.conflicts;
      if (place <= SHOWN_KEYS) say(stepText(step));
      if (conflict !== undefined && !undo.overwrites) continue;
      if (kind === "remove") counts.toDelete++;
      else counts[replaced === undefined ? "toBringBack" : "toSetBack"]++;
    }
    if (performance.now() < reportAt) continue;
    reportAt = performance.now() + REPORT_MS;
    say(`Compared ${keysText(compared)} so far.\n`);
  }
  const { toBringBack, toSetBack, toDelete, conflicts } = counts;
  if (withoutConflict > SHOWN_KEYS) say(`and ${keysText(withoutConflict - SHOWN_KEYS)} more\n`);
  if (conflicts > SHOWN_KEYS) say(`and ${keysText(conflicts - SHOWN_KEYS)} more with a conflict\n`);
  if (undo.merge) say(`${keysText(toBringBack)} to add, ${toSetBack} to change, ${toDelete} to delete.\n`);
  else if (withoutConflict > 0) say(`${keysText(toBringBack)} to bring back, ${toSetBack} to roll back.\n`);
  else say("Nothing to recover. For keys that were already gone then, choose an earlier --to-time or --to-revision.\n");
  if (conflicts > 0 && !undo.overwrites)
    say(
      `Left out: ${keysText(conflicts)} with a conflict. --overwrite takes the old site's side for all of --prefix.\n`,
    );
  if (counts.leaseEnded > 0) {
    say(
      `Left out: ${keysText(counts.leaseEnded)} whose lease has ended. --without-lease brings such keys back for good.\n`,
    );
  }
  if (counts.held > 0) say(`Left out: ${keysText(counts.held)} with a living lease: ${heldKeys.join(", ")}\n`);
  return counts;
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
