import { must } from "../../../../../raft/assert.ts";
import { crc32c } from "../../../../../storage/crc32c.ts";
import { hexId } from "../../../../api/ids.ts";
import type { TimelinePoint } from "../../../datadir/timeline/descent.ts";
import type { Replicator } from "../../../replication/replicator.ts";
import { untilAborted } from "../../archive.ts";
import { Marks } from "../../marks.ts";
import { randomHex } from "../../objects.ts";
import { ClusterClock } from "../cluster-clock.ts";
import { Confirmation } from "../confirmation.ts";
import type { ArchiverDeps, Context } from "../context.ts";
import { Retentions } from "../longest-retention.ts";
import { Notes } from "../notes.ts";
import { OwnLog } from "../own-log.ts";
import { Problems } from "../problems.ts";
import { initialState, type Leadership, type Position, type Upkeep } from "../state.ts";
import { Verifier } from "../verifier.ts";

/** What a step works with. */
export interface Tools extends Context {
  readonly clock: ClusterClock;
  readonly marks: Marks;
  readonly notes: Notes;
  readonly ownLog: OwnLog;
  readonly retentions: Retentions;
  readonly confirmation: Confirmation;
  readonly verifier: Verifier;
  /** The upload of a base outlasts its step. A member that stops waits for it. */
  readonly background: { base?: Promise<void> };
}

export function createTools(replicator: Replicator, deps: ArchiverDeps, signal: AbortSignal): Tools {
  const { env, machine, memberId } = replicator;
  const context: Context = {
    ...deps,
    archive: untilAborted(deps.archive, signal),
    replicator,
    signal,
    state: initialState(env.now()),
    problems: new Problems(replicator, deps.archive.url),
    writer: `${hexId(memberId)}-${randomHex(env)}`,
    keys: crc32c(Buffer.from(deps.settings.recipients.toSorted().join())).toString(16),
  };
  const clock = new ClusterClock(context);
  const notes = new Notes(context);
  return {
    ...context,
    clock,
    notes,
    marks: new Marks(machine.appliedIndex, machine.mvcc.currentRevision, clock.time(), env.now()),
    ownLog: new OwnLog(context, notes),
    retentions: new Retentions(context, notes),
    confirmation: new Confirmation(context),
    verifier: new Verifier(context),
    background: {},
  };
}

// A step calls these three before it first waits. Later, the state may no longer be the one for which the step was chosen.
export const leadershipOf = ({ state }: Tools): Leadership => must(state.leadership, "only a leader runs this step");
export const positionOf = (tools: Tools): Position => must(leadershipOf(tools).position, "this step needs a position");
export const upkeepOf = (tools: Tools): Upkeep => must(leadershipOf(tools).upkeep, "the upkeep follows a survey");

/** Records that the archive has the log up to this point, and that its newest seal has this age. */
export async function acceptShipped(tools: Tools, shipped: TimelinePoint, ageMs?: number): Promise<void> {
  const { marks, ownLog, replicator, state } = tools;
  state.shipped = shipped;
  marks.forget(shipped.index);
  if (ageMs !== undefined && ageMs !== state.sealedAge.ms)
    state.sealedAge = { ms: ageMs, learnedAt: replicator.env.now() };
  await ownLog.noteEnd(shipped);
}
