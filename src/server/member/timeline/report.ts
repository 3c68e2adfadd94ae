/** What a member tells another one about its timeline: `GET /quorate/history`. */

import { digestAt, entriesBetween, isInstalling, lastIndex, lastTerm, termAt } from "../../../../raft/log.ts";
import { unappliedMarked } from "../../../../raft/raft.ts";
import type { Restored } from "../../../../raft/types.ts";
import { crc32c } from "../../../../storage/crc32c.ts";
import { hasRun } from "../../../../storage/stored-json.ts";
import type { LogPoint, Wal } from "../../../../storage/wal/wal.ts";
import { readDigest, readIntact, readUnlessDamaged } from "../../../../storage/wal/wal-digest.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import { asTimeline, type Timeline } from "../../datadir/timeline/timeline-file.ts";
import { answerIn, ask, type Question } from "../../peer/question.ts";
import { isClaim, isTimelineId, TIMELINE_PATH } from "../../peer/timeline-claim.ts";
import { withAnnounced } from "../../replication/lost-disk-check.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Position } from "../upkeep/store-comparison.ts";

/** Logs are compared for this many entries before and after the last one that both members have applied. */
const SPAN = 8;
const SAMPLE_BYTES = 1 << 20;

const STANDINGS = ["unknown", "removed", "not started", "has run"] as const;
export type Listing = (typeof STANDINGS)[number];

/** The checksum of an empty entry is 0. */
export type Fingerprint = readonly [index: number, term: number, checksum: number];

export interface TimelineReport extends Position {
  readonly claim: string;
  readonly history: Timeline | undefined;
  /** What the timeline says about the member that has asked. */
  readonly standing: Listing;
  readonly entries: readonly Fingerprint[];
  /** The applied entry that is nearest to the index of the question. */
  readonly point?: Restored["before"] | undefined;
  /** The entry before the first one of the log. Only its term is left, which the member still sends to followers. */
  readonly before?: LogPoint | undefined;
  /** The id of the member, if it is a voter. */
  readonly voter?: string | undefined;
  /** See MemberRecord. */
  readonly roleChanges?: number | undefined;
  /** The last entry of the log. */
  readonly end?: LogPoint | undefined;
  /** Since the member has opened its data. */
  readonly hasSeenLeader?: boolean | undefined;
}

export function standingOf({ machine: { cluster }, raft }: Replicator, id: bigint): Listing {
  if (cluster.isRemoved(id)) return "removed";
  const member = withAnnounced(cluster.members(), () => unappliedMarked(raft))?.find((each) => each.id === id);
  if (member === undefined) return "unknown";
  return hasRun(member) ? "has run" : "not started";
}

export function endOfLog({ raft: { log } }: Replicator): LogPoint {
  return { term: lastTerm(log), index: lastIndex(log) };
}

/** Returns the entries around an applied index, as far as the log still has them. */
export async function sampleLog({ machine, raft }: Replicator, wal: Wal, around: number): Promise<Fingerprint[]> {
  const from = Math.max(around - SPAN, wal.firstIndex);
  const through = Math.min(around + SPAN, machine.appliedIndex);
  const { log } = raft;
  const [first, last] = [Math.max(around - SPAN, log.applied + 1), Math.min(around + SPAN, lastIndex(log))];
  const later = isInstalling(log) ? [] : entriesBetween(log, first, last, Number.POSITIVE_INFINITY);
  const stored = from <= through ? await readIntact(wal, from, through, SAMPLE_BYTES) : [];
  return [...stored, ...later].map(({ index, term, data }) => [index, term, crc32c(data)]);
}

/** Returns undefined if the log does not have this entry. */
export async function pointOf(
  { raft: { log } }: Replicator,
  wal: Wal,
  index: number,
): Promise<TimelineReport["point"]> {
  const term = termAt(log, index);
  if (term !== undefined) return { index, term, digest: digestAt(log, index) };
  const entry = index > log.applied ? undefined : (await readIntact(wal, index, index))[0];
  return entry && { index, term: entry.term, digest: await readDigest(wal, index) };
}

/** Returns undefined if the log has no applied entry, or if its first one is damaged. */
export async function beforeLog({ machine }: Replicator, wal: Wal): Promise<LogPoint | undefined> {
  const first = wal.firstIndex;
  const read = first <= machine.appliedIndex ? await readUnlessDamaged(wal, first, first) : undefined;
  return read && { index: first - 1, term: read.prevTerm };
}

/** `index` is the applied index of the member that asks, or 0 if it needs no entries. A member that heals sends no body. */
export function parseQuestion(body: Buffer): { readonly from: bigint; readonly index: number } | undefined {
  if (body.length === 0) return { from: 0n, index: 0 };
  const [, from, index] = /^(\d{1,20}) (\d{1,15})$/.exec(body.toString("latin1")) ?? [];
  return from === undefined ? undefined : { from: BigInt(from), index: Number(index) };
}

export const TIMELINE: Question<TimelineReport> = {
  method: "GET",
  path: TIMELINE_PATH,
  timeoutMs: (electionMs) => requestTimeoutMs({ electionMs }),
  read: ({ body }) => asReport(JSON.parse(body.toString()) ?? {}),
  authorOf: ({ voter }) => voter,
};

/** Returns undefined if the peer does not answer, or knows no timelines. */
export async function askForReport(replicator: Replicator, peer: bigint, index: number, timeoutMs?: number) {
  const body = Buffer.from(`${replicator.memberId} ${index}`);
  return answerIn(await ask(replicator, peer, TIMELINE, { body, timeoutMs }));
}

function asReport(answer: TimelineReport): TimelineReport | undefined {
  const { claim, standing, entries, index, revision, keys } = answer;
  const { point, before, voter, roleChanges, end, hasSeenLeader } = answer;
  const timeline = asTimeline(answer.history);
  const isTriple = (each: unknown): boolean =>
    Array.isArray(each) && each.length === 3 && each.every(Number.isSafeInteger);
  const isValid =
    isClaim(claim) &&
    Number.isSafeInteger(roleChanges ?? 0) &&
    timeline?.id === (isTimelineId(claim) ? claim : undefined) &&
    STANDINGS.includes(standing) &&
    Array.isArray(entries) &&
    entries.length <= 2 * SPAN + 1 &&
    (point === undefined || isTriple([point?.index, point?.term, point?.digest ?? 0])) &&
    [before, end].every((each) => each === undefined || [each?.term, each?.index].every(Number.isSafeInteger)) &&
    [[index, revision, keys], ...entries].every(isTriple);
  return isValid
    ? {
        claim,
        history: timeline,
        standing,
        entries,
        index,
        revision,
        keys,
        point,
        before,
        voter,
        roleChanges,
        end,
        hasSeenLeader,
      }
    : undefined;
}
