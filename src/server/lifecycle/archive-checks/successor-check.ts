import { messageOf } from "../../../../storage/is-error.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { type Archive, untilAborted } from "../../archive/archive.ts";
import { endBeyond } from "../../archive/archived-end.ts";
import { readRegister } from "../../archive/lineage.ts";
import { timelineIdOf } from "../../archive/objects.ts";
import { type Overview, openTimelines, readOverview } from "../../archive/overview.ts";
import { currentSuccessor } from "../../archive/successor.ts";
import type { ArchivedEnd } from "../../datadir/start/member-data.ts";
import { withTimeout } from "../../replication/timers.ts";
import type { Succession } from "../decisions/actions.ts";
import type { LoopDeps } from "../host.ts";
import type { Intact } from "../inspect.ts";
import { urlsAtAllSites } from "../survey.ts";

/** An archive that is away delays a start by at most this time. */
export const ANSWER_MS = 5_000;
export const LOOK_EVERY_MS = 5_000;

/** Looks in the archive whether the cluster has continued without the data on this disk: after a restore, or with later entries. */
export class SuccessorCheck {
  finding: Succession = { kind: "unchecked" };
  #archivedEnd: ArchivedEnd | undefined;
  readonly #deps: LoopDeps;
  readonly #archive: Archive;
  readonly #log: QuietLog;
  #nextLookAt = Number.NEGATIVE_INFINITY;
  /** The wall clock when the member was allowed to start without an answer. Undefined once the archive has shown another timeline. */
  #uncheckedSince: number | undefined;

  constructor(deps: LoopDeps, archive: Archive) {
    this.#deps = deps;
    this.#archive = untilAborted(archive, deps.stopSignal);
    this.#log = new QuietLog(deps.env, deps.log);
  }

  /** Whether the member may start without an answer of the archive. */
  get isPostponed(): boolean {
    return this.#uncheckedSince !== undefined;
  }

  /** Returns the end of the archive if a log is known to end before it. The answer also holds after a restart within the process. */
  endBeyond(timelineId: string | undefined, lastIndex: number): ArchivedEnd | undefined {
    const end = this.#archivedEnd;
    return end !== undefined && end.timelineId === timelineId && end.index > lastIndex ? end : undefined;
  }

  async look(timelineId: string, data: Intact): Promise<void> {
    const { env, stopSignal } = this.#deps;
    if (env.now() < this.#nextLookAt) return;
    try {
      await this.#read(timelineId, data);
    } catch (error) {
      stopSignal.throwIfAborted();
      this.#log.warn(
        { error: messageOf(error) },
        "could not check whether a restore has replaced the data of this member",
      );
      // An outage of the archive must not keep a cluster down. But it does not undo a replacement that the member has seen.
      if (this.finding.kind === "unchecked") this.#postpone();
    }
    this.#nextLookAt = env.now() + LOOK_EVERY_MS;
  }

  /** Completes a postponed check while the member runs. Returns true if the member must stop serving. */
  isFoundOutdated(overview: Overview, timelineId: string): boolean {
    if (this.finding.kind === "replaced") return this.finding.isLate === true;
    const since = this.#uncheckedSince;
    if (since === undefined || overview.records.at(-1) === undefined) return false;
    // This cluster may have written these records to an empty mount point.
    if (overview.records.every((record) => record && timelineIdOf(record.history) === timelineId)) return false;
    this.#uncheckedSince = undefined;
    const successor = currentSuccessor(overview.records, timelineId, this.#deps.config);
    if (successor === undefined || isInUse(overview, timelineId)) return false;
    // A cluster that has written while this member ran is a copy, and must not stop it.
    if (overview.tips.some(({ history, last }) => history === successor && last.time > since)) return false;
    this.finding = { kind: "replaced", successor, archiveUrl: this.#archive.url, isLate: true };
    return true;
  }

  #postpone(): void {
    this.finding = { kind: "none" };
    this.#uncheckedSince = this.#deps.env.wallClock();
  }

  /** An ordinary start reads only the register and the last seals, which takes a few requests. */
  async #read(timelineId: string, { lastIndex, members, latestMembers }: Intact): Promise<void> {
    const { env, config } = this.#deps;
    const archive = this.#archive;
    const timeout = new Error(`the archive did not answer within ${ANSWER_MS} ms`);
    const deadline = env.now() + ANSWER_MS;
    const inTime = <T>(answer: Promise<T>) => withTimeout(env, answer, Math.max(0, deadline - env.now()), timeout);
    const { records } = await inTime(readRegister(archive));
    const successor = currentSuccessor(records, timelineId, config);
    if (successor !== undefined)
      this.finding = { ...this.finding, kind: "replaced", successor, archiveUrl: archive.url };
    // A directory whose mount is missing looks empty.
    if (this.finding.kind === "unchecked" && records.at(-1) === undefined) return this.#postpone();
    if (this.finding.kind !== "replaced" || isInUse(await readOverview(archive), timelineId))
      this.finding = { kind: "none" };
    // An archive that has gone away does not undo what the member has seen.
    if (records.length === 0) return;
    const listed = [...members, ...latestMembers].flatMap(({ peerURLs }) => peerURLs);
    const peerUrls = [...listed, ...config.advertisePeerUrls, ...urlsAtAllSites(config)];
    this.#archivedEnd = await inTime(endBeyond(archive, records, { timelineId, lastIndex, peerUrls }));
  }
}

/** The operator has chosen this timeline, or it has grown since the restore. An empty or unmounted archive shows neither. */
function isInUse({ tips, records }: Overview, timelineId: string): boolean {
  // If the last record cannot be read, every timeline looks as if nothing had replaced it.
  if (records.at(-1) === undefined) return false;
  return openTimelines(tips, records).some(({ history }) => timelineIdOf(history) === timelineId);
}
