/** What members tell each other about the archive. Followers ask the leader in each round. */

import * as v from "valibot";
import { count, listOf, objectOf, parseAs } from "../../../platform/schemas.ts";
import type { TimelinePoint } from "../../datadir/timeline/descent.ts";
import { answerIn, ask, type Question } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { ClusterMember } from "../../state/machine.ts";
import { timelinePointSchema } from "../lineage.ts";
import type { ArchiveStatus } from "../status.ts";

/** Identifies a committed entry, with `Point.fingerprint` and `Seal.digest`. */
export type EntryId = Readonly<Record<"index" | "fingerprint" | "digest", number>>;
export const entryIdSchema = objectOf<EntryId>({ index: count, fingerprint: count, digest: count });

/** A verification that the leader has asked for. */
export interface Task {
  readonly id: string;
  readonly verifier: string;
  /** The objects after this index have not been verified yet. */
  readonly after: number;
  readonly through: TimelinePoint;
  /** The path of the base before which the leader wants to prune. */
  readonly kept?: string | undefined;
}

export interface Outcome {
  readonly isReplayed: boolean;
  readonly failure?: string | undefined;
  /** Without a failure, the newest objects cannot be verified, because they have no seal. */
  readonly neededBase?: "plain" | "after damage" | undefined;
  /** Why the base `Task.kept` is useless. */
  readonly keptFailure?: string | undefined;
  /** The base `Task.kept` can be restored, although the verification has not passed. */
  readonly isKeptIntact?: boolean | undefined;
  /** `isKeptIntact` comes from a replay, and not only from a checksum. */
  readonly isKeptReplayed?: boolean | undefined;
  /** Whether a replay has found a fault that checksums do not show. */
  readonly hasReplayFailed?: boolean | undefined;
}

/** A fault that only a replay can find. decisions/which-outcome-counts.ts says what follows from it. */
export interface FailedReplay {
  /** The path of the newest base at that time. */
  readonly newestBase: string;
  readonly failure: string;
  readonly neededBase: NonNullable<Outcome["neededBase"]>;
  /** A new base has been verified since. That makes the newest state safe, but not the points in time before that base. */
  readonly isReplaced: boolean;
}

export interface Report {
  /** The wall clock of the member, without a correction. No member uses it, but 0.8.0 rejects a report without it. */
  readonly time: number;
  readonly archiveId?: string | undefined;
  readonly shipped?: TimelinePoint | undefined;
  /** Only from the leader: the end of the archive, if it has a seal. */
  readonly sealed?: TimelinePoint | undefined;
  readonly ageMs: number;
  /** The recent writers of this cluster. */
  readonly writers: readonly string[];
  /** The entries of this cluster with which the archive may end. */
  readonly entries: readonly EntryId[];
  readonly content: ArchiveStatus["content"];
  readonly verified?: (NonNullable<ArchiveStatus["verified"]> & { readonly through: TimelinePoint }) | undefined;
  /** The problems that concern the whole cluster. */
  readonly rival?: string | undefined;
  readonly verification?: string | undefined;
  readonly failedReplay?: FailedReplay | undefined;
  readonly task?: Task | undefined;
  /** Whether this member can use the archive, and has private keys. */
  readonly isFit: boolean;
  readonly hasKeys: boolean;
  /** The task that this member has taken. */
  readonly job?: { readonly id: string; readonly outcome?: Outcome | undefined } | undefined;
}

const text = v.pipe(v.string(), v.maxLength(10_000));
const time = v.pipe(
  count,
  v.check((ms) => !Number.isNaN(new Date(2 * ms).getTime())),
);
const kindOfBase = v.picklist(["plain", "after damage"]);

export const failedReplaySchema = objectOf<FailedReplay>({
  newestBase: text,
  failure: text,
  neededBase: kindOfBase,
  isReplaced: v.boolean(),
});

const reportSchema = objectOf<Report>({
  time,
  archiveId: v.optional(text),
  shipped: v.optional(timelinePointSchema),
  sealed: v.optional(timelinePointSchema),
  ageMs: count,
  writers: listOf(text),
  entries: listOf(entryIdSchema),
  content: v.optional(objectOf<NonNullable<Report["content"]>>({ isEncrypted: v.boolean(), restoresFrom: time })),
  verified: v.optional(
    objectOf<NonNullable<Report["verified"]>>({ agoMs: count, isReplayed: v.boolean(), through: timelinePointSchema }),
  ),
  rival: v.optional(text),
  verification: v.optional(text),
  failedReplay: v.optional(failedReplaySchema),
  task: v.optional(
    objectOf<Task>({ id: text, verifier: text, after: count, through: timelinePointSchema, kept: v.optional(text) }),
  ),
  isFit: v.boolean(),
  hasKeys: v.boolean(),
  job: v.optional(
    objectOf<NonNullable<Report["job"]>>({
      id: text,
      outcome: v.optional(
        objectOf<Outcome>({
          isReplayed: v.boolean(),
          failure: v.optional(text),
          neededBase: v.optional(kindOfBase),
          keptFailure: v.optional(text),
          isKeptIntact: v.optional(v.boolean()),
          isKeptReplayed: v.optional(v.boolean()),
          hasReplayFailed: v.optional(v.boolean()),
        }),
      ),
    }),
  ),
});

export const ARCHIVE_REPORT: Question<Report> = {
  method: "GET",
  path: "/quorate/archive/report",
  timeoutMs: (electionMs) => electionMs,
  read: ({ body }) => parseAs(reportSchema, body),
};

interface Asker {
  readonly replicator: Replicator;
  readonly signal: AbortSignal;
}

/** A missing answer is not logged. The lag and the age of the verification show a lasting silence. */
export function askForReport({ replicator, signal }: Asker, peer: bigint) {
  const { transport, electionMs } = replicator;
  // The archiver outlives the scope of the replicator, for its last upload.
  return ask({ transport, electionMs, scope: { signal } }, peer, ARCHIVE_REPORT);
}

export const reportOf = (context: Asker, peer: bigint) => askForReport(context, peer).then(answerIn);

/** Returns the reports of all peers that answer. */
export async function reportsOfPeers(context: Asker) {
  const { machine, memberId } = context.replicator;
  const one = async ({ id, role }: ClusterMember) => {
    const report = id === memberId ? undefined : await reportOf(context, id);
    return report ? [{ ...report, id, role }] : [];
  };
  return (await Promise.all(machine.cluster.members().map(one))).flat();
}
