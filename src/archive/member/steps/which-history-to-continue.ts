/** Finds the history in the archive that this cluster continues, and reports other writers. Changes nothing in the archive. */
import { type HistoryPoint, parseDescent } from "../../../datadir/history/descent.ts";
import type { History } from "../../../datadir/history/history-file.ts";
import { choicesText, pointText } from "../../catalog.ts";
import {
  endOfHistory,
  impliedRecords,
  isLost,
  type LineageRecord,
  provesObjects,
  type Records,
  restoredHistories,
} from "../../lineage.ts";
import { historyIdOf, logsOf, newBranch } from "../../objects.ts";
import { type Overview, openHistories, readOverview, type Tip } from "../../overview.ts";
import { isSuccessor } from "../../successor.ts";
import { checkArchiveId } from "../confirmation.ts";
import type { Ownership } from "../own-log.ts";
import { NO_RECIPIENT } from "../problems.ts";
import type { Place } from "../state.ts";
import { askPeers } from "./peers.ts";
import type { Tools } from "./tools.ts";

/** Before the leader begins a branch, its peers get this many election timeouts to say that the archive is the cluster's own. */
const PATIENT_ELECTIONS = 10;

type Choice = Omit<Place, "overview" | "obstacle">;

export async function findPlace(tools: Tools): Promise<Place> {
  const { archive, problems, replica, state } = tools;
  const own = tools.history();
  if (own === undefined) {
    throw new Error("the cluster has no history id yet: it gets one when all members run, and none is etcd or older");
  }
  const unsureMs = state.unsureSince === undefined ? 0 : replica.env.now() - state.unsureSince;
  const overview = await readOverview(archive);
  checkArchiveId(tools, overview.ids);
  tools.stopIfOutdated?.(overview, own.id);
  const { tips, records } = overview;
  noteEarlierRestores(tools, records);
  const choice = await choose(tools, overview, own);
  const { history, tip, record } = choice;

  const isEncrypted = (tip ? [tip] : openHistories(tips, records)).some((each) => each.isEncrypted);
  const lacksRecipient = isEncrypted && !archive.encrypts;
  problems.set("recipient", lacksRecipient ? NO_RECIPIENT : undefined);

  const waitsForPeers = choice.isUnsure && unsureMs < PATIENT_ELECTIONS * replica.config.electionMs;
  const open = openHistories(tips, record ? [...records, record] : records, history);
  const rivals = open.filter((each) => each.history !== history);
  if (!waitsForPeers) problems.set("rival", rivalText(tools, overview, choice, rivals));

  if (lacksRecipient) return { ...choice, overview, obstacle: "no recipient" };
  return { ...choice, overview, obstacle: waitsForPeers ? "waiting for peers" : undefined };
}

/** Remembers the restored histories in the first complete register. A store that lists nothing, or only a part, does not count. */
export function noteEarlierRestores({ state }: Tools, records: Records): void {
  if (records.length > 0 && !records.includes(undefined)) state.restoredAtStart ??= restoredHistories(records);
}

/**
 * The family of a cluster is the history with its id, and the branches of that history.
 *
 * 1. If the archive has no such history, the cluster begins one.
 * 2. Otherwise it continues the longest history of the family that ends with an entry of its own log.
 * 3. If there is none, it begins a branch.
 */
async function choose(tools: Tools, overview: Overview, own: History): Promise<Choice> {
  const { replica, state } = tools;
  const { tips, records } = overview;
  const isRecorded = (history: string) => records.some((record) => record?.history === history);
  const family = tips
    .filter((tip) => historyIdOf(tip.history) === own.id && !isLost(tip))
    .sort((a, b) => b.last.index - a.last.index);
  if (family.length === 0) {
    const record = isRecorded(own.id) ? undefined : firstRecord(tools, own, openHistories(tips, records));
    return { history: own.id, tip: undefined, record, isUnsure: false };
  }

  let isUnsure = false;
  for (const tip of family) {
    const { history } = tip;
    const ownership = await ownershipOf(tools, tip);
    if (ownership === "own") return { history, tip, record: runningRecord(tools, overview, history), isUnsure: false };
    isUnsure ||= ownership === "unknown";
  }

  if (state.branchName === undefined || family.some(({ history }) => history === state.branchName)) {
    state.branchName = newBranch(own.id, replica.env);
  }
  const history = state.branchName;
  const record = isRecorded(history)
    ? undefined
    : { history, event: "branched", ...signatureOf(tools), parent: await forkIn(tools, family), replaces: [] };
  return { history, tip: undefined, record, isUnsure };
}

/**
 * Returns a record that says that the history is in use, unless the register says so already. Other clusters watch only the
 * register. So the record is needed after the first base, and whenever another cluster has declared this history replaced.
 */
function runningRecord(tools: Tools, { tips, records }: Overview, history: string): LineageRecord | undefined {
  const last = records.findLast((each) => each && [each, ...each.replaces].some((named) => named.history === history));
  const restored = restoredHistories(records);
  const earlier = tools.state.restoredAtStart ?? restored;
  const ranDuring = restored.filter((each) => each !== history && !earlier.includes(each));
  // A copy may have been restored while this member's last record was on its way.
  const omitsCopy = last?.writer === tools.writer && ranDuring.some((copy) => !last.ranDuring?.includes(copy));
  if (last?.history === history && provesObjects(last) && !omitsCopy) return undefined;
  const implied = impliedRecords(tips, records).find((record) => record.history === history);
  return { history, event: "running", ...signatureOf(tools), replaces: implied?.replaces ?? [], ranDuring };
}

function signatureOf({ writer, replica }: Tools): Pick<LineageRecord, "writer" | "revision"> {
  return { writer, revision: replica.machine.mvcc.currentRevision };
}

async function ownershipOf(tools: Tools, { history, last, lastSealed }: Tip): Promise<Ownership> {
  const { ownLog } = tools;
  const alone = await ownLog.ownership(history, last);
  if (alone !== "unknown") return alone;
  await askPeers(tools);
  const withPeers = await ownLog.ownership(history, last);
  // An outage may have begun between an upload and its seal. The seal before that upload then names the writer.
  const isUnfinished = lastSealed !== undefined && "first" in last && last.first <= lastSealed.index + 1;
  return withPeers === "unknown" && isUnfinished ? await ownLog.ownership(history, lastSealed) : withPeers;
}

/** Returns the last archived entry that this cluster shares with the others of its history id. The index is 0 if it is unknown. */
async function forkIn({ archive, ownLog, replica, wal }: Tools, family: readonly Tip[]): Promise<HistoryPoint> {
  let fork = { history: (family[0] as Tip).history, index: 0 };
  // Comparing an object reads the log, so only the recent ones are compared.
  for (const { history, bases } of family) {
    const base = bases.findLast(({ index }) => index <= replica.machine.appliedIndex);
    if (base && base.index > fork.index && (await ownLog.ownership(history, base)) === "own")
      fork = { history, index: base.index };
    for await (const log of logsOf(archive, history, Math.max(fork.index, wal.firstIndex))) {
      if ((await ownLog.ownership(history, log)) !== "own") break;
      fork = { history, index: log.index };
    }
  }
  return fork;
}

/** Returns the record with which a new history enters the register. */
function firstRecord(tools: Tools, { id, origin, descent }: History, open: readonly Tip[]): LineageRecord {
  const { replica, archive } = tools;
  const record = { history: id, event: origin, ...signatureOf(tools), replaces: [], ...parseDescent(descent) };
  const [former, ...others] = open.filter(({ history }) => historyIdOf(history) === record.parent?.history);
  if (origin !== "forced" || record.parent === undefined || former === undefined || others.length > 0) return record;
  // The operator has declared the former cluster lost, so it is replaced with all that it has shipped.
  const parent = { history: former.history, index: record.parent.index };
  if (former.last.index > parent.index) {
    const advice = `\`quorate recover ${archive.url} --history ${former.history}\` brings their keys back`;
    replica.log.warn(
      { "up-to": pointText(former.last), advice },
      "the archive has writes that the forced cluster lacks",
    );
  }
  return { ...record, parent, replaces: [endOfHistory(former)] };
}

function rivalText(
  tools: Tools,
  { records }: Overview,
  { history, tip, record }: Choice,
  rivals: readonly Tip[],
): string | undefined {
  if (rivals.length === 0) return undefined;
  const isBranch = rivals.some((rival) => historyIdOf(rival.history) === historyIdOf(history));
  const cause = isBranch
    ? "the cluster was cloned, its members run on older copies of their data, or it ran for long without the archive"
    : "another cluster uses or has used the same URL, such as a staging copy without --archive-read-only";
  // Each member draws its own name for a branch, and only the leader's counts.
  const name = tip === undefined && history === tools.state.branchName && !tools.replica.isLeader ? "ID" : history;
  const successor = rivals.findLast((rival) =>
    isSuccessor(record ? [...records, record] : records, rival.history, historyIdOf(history), tools.replica.config),
  );
  if (successor !== undefined) {
    return (
      `this cluster seems to run on outdated data: it has continued at the same peer URLs as ${choicesText([successor])}. ` +
      "First check that this other history is not of a copy, such as staging in another network. " +
      `To return to its state, stop all members, move their data away, run \`quorate archive choose ${tools.archive.url} ` +
      `--history ${successor.history}\`, and restore the archive. If it is of a copy, or to give up its writes, choose ${name}`
    );
  }
  return (
    `the archive also has ${choicesText(rivals.slice(-3))}, because ${cause}. Nothing restores it unattended. If this ` +
    `cluster is the right one, stop the other and run \`quorate archive choose ${tools.archive.url} --history ${name}\``
  );
}
