/** Says what a restore of a damaged data directory loses. Pure. */
import type { RevisionRange } from "../../../../storage/store/remains/holes.ts";
import { counted } from "../../../platform/text.ts";
import { type KeyList, type Mended, NEW_LEASE_SECONDS } from "./mend.ts";
import { hasLaterRows, type Remains } from "./remains.ts";
import type { Salvaged } from "./salvage.ts";

const SHOWN_RANGES = 10;

export interface Outcome extends Salvaged, Mended {
  readonly remains: Remains;
  readonly listPath: string;
}

export interface LossReport {
  readonly lines: readonly string[];
  /** False if the directory shows no loss, or only that of history. */
  readonly losesCurrentData: boolean;
}

/** Whether the member had applied or acknowledged entries after those in the state. */
function laterEntries({ remains, appliedIndex, appliedRevision }: Outcome): "none" | "possible" | "lost" {
  const { log, lastKnownIndex, lacksLog } = remains;
  if (lastKnownIndex > appliedIndex || hasLaterRows(remains, appliedRevision) || lacksLog) return "lost";
  // The log has lost its end, and the store has more. Nothing shows how far the log went.
  if (log.lastKnown < appliedIndex) return "possible";
  return log.isEndDamaged ? "lost" : "none";
}

/**
 * For a state without authentication: whether the member may have enabled it in changes that are lost. It is `likely` if the data
 * has a trace of it, and `unknown` if the data only shows a loss.
 */
export function lostAuth(outcome: Outcome, hasRoot: boolean): "no" | "unknown" | "likely" {
  const { remains, hasLaterAuth } = outcome;
  const later = laterEntries(outcome);
  if (later === "none") return hasRoot && remains.isTableDamaged ? "likely" : "no";
  // Authentication cannot be enabled without root.
  if (hasRoot || hasLaterAuth) return "likely";
  return later === "lost" || remains.isTableDamaged ? "unknown" : "no";
}

/** `isOutdated` says that another source has a higher revision. */
export function reportOf(outcome: Outcome, isOutdated = false): LossReport {
  const { remains, revision, holes } = outcome;
  const later = laterEntries(outcome);
  const losses = [...keyLosses(outcome), ...(later === "lost" ? laterLosses(outcome) : [])];
  const lines = [...remains.damage.map((what) => `damage: ${what}`), ...losses];
  if (losses.length === 0 && holes.some(({ isEmpty }) => !isEmpty)) {
    lines.push("lost: only history. Later writes have replaced or deleted all damaged values");
  }
  if (remains.wholeRevision !== undefined && remains.lastKnownRevision > revision) {
    lines.push(
      `note: the files show revisions up to ${remains.lastKnownRevision}, but revision ${revision} is the last with whole keys. This ` +
        "is usual for a copy of a running member",
    );
  }
  if (later === "possible") {
    lines.push(
      `warning: the state ends with revision ${revision}. If the member has acknowledged later writes, they are lost with the end of ` +
        "its log. The data does not show whether there were any. If they have enabled authentication, enable it again",
    );
  } else if (later === "none") {
    const verdict = losses.length === 0 && !isOutdated ? "no current data is lost" : "note";
    lines.push(`${verdict}: the state ends with revision ${revision}, and the data shows no later write`);
  }
  return { lines, losesCurrentData: losses.length > 0 };
}

function keyLosses({ lostKeys, doubtfulKeys, lostWrites, holes, newLeases, listPath }: Outcome): string[] {
  const lines: string[] = [];
  const listed = ({ count, shown }: KeyList): string[] => [
    ...shown.map((key) => `  ${key}`),
    ...(count > shown.length ? [`  and ${count - shown.length} more, which ${listPath} lists`] : []),
  ];
  if (lostKeys.count > 0) {
    lines.push(
      `lost: the values of ${counted(lostKeys.count, "key")}, which the new cluster does not have:`,
      ...listed(lostKeys),
    );
  }
  if (lostWrites.length > 0) {
    lines.push(
      `lost: writes in the revisions ${rangesText(lostWrites)}. Their keys are unknown. A key that they wrote last is missing or outdated`,
    );
  }
  const compactedBelow = Math.max(...holes.map((each) => each.compactedBelow));
  if (compactedBelow > 0) {
    lines.push(
      `lost: the record of which rows before revision ${compactedBelow} count. Keys from that time may be missing or deleted`,
    );
  }
  if (doubtfulKeys.count > 0) {
    lines.push(
      `doubtful: ${counted(doubtfulKeys.count, "key")} with the last readable value. A lost write may have changed or deleted each:`,
      ...listed(doubtfulKeys),
    );
  }
  if (newLeases > 0) {
    lines.push(`lost: the time-to-live of ${counted(newLeases, "lease")}. Each gets ${NEW_LEASE_SECONDS} seconds`);
  }
  return lines;
}

function laterLosses(outcome: Outcome): string[] {
  const { remains, revision, appliedRevision, appliedIndex } = outcome;
  const entries = remains.lastKnownIndex - appliedIndex;
  if (revision === appliedRevision) {
    const extent = entries > 0 ? `at least ${counted(entries, "log entry", "log entries")}` : "if there were any";
    return [`lost: the writes after revision ${revision}, including changes of leases, users and roles (${extent})`];
  }
  return [
    ...endOfKeys(outcome),
    appliedRevision > 1
      ? `lost: the changes of leases, users and roles after revision ${appliedRevision}`
      : "lost: leases, users and roles, or their latest changes",
  ];
}

/** For a state whose last keys come from the segments, or from the log after them. */
function endOfKeys({ remains: { log, wholeRevision }, revision, tail }: Outcome): string[] {
  const lost = `lost: the writes after revision ${revision}`;
  if (tail === undefined)
    return [
      wholeRevision === undefined ? `${lost}, if there were any. That revision may lack a part of its request` : lost,
    ];
  const isWhole = tail.lastIndex === log.lastKnown && !log.isEndDamaged;
  return [
    isWhole
      ? `note: the state ends with revision ${revision}, and the log shows no later write`
      : `${lost}, if there were any`,
    ...(tail.mayBePartial ? [`warning: revision ${tail.revision} may lack a part of its request`] : []),
  ];
}

function rangesText(ranges: readonly RevisionRange[]): string {
  const textOf = ({ from, to }: RevisionRange): string =>
    to === Number.POSITIVE_INFINITY ? `from ${from} on` : `${from} to ${to}`;
  const rest = ranges.slice(SHOWN_RANGES);
  const joined = rest[0] === undefined ? [] : [{ from: rest[0].from, to: rest.at(-1)?.to ?? rest[0].to }];
  return [...ranges.slice(0, SHOWN_RANGES), ...joined].map(textOf).join(", ");
}
