/** Keeps a member from serving a newly bootstrapped cluster while its archive has the data of the cluster that ran at its peer URLs. */
import { messageOf } from "../../../../storage/is-error.ts";
import { type Archive, untilAborted } from "../../archive/archive.ts";
import { readRegister } from "../../archive/lineage.ts";
import { timelineIdOf } from "../../archive/objects.ts";
import { readOverview } from "../../archive/overview.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import type { Source } from "../../recovery/source.ts";
import { sourcesInArchive } from "../../recovery/survey.ts";
import { withTimeout } from "../../replication/timers.ts";
import type { Situation } from "../decisions/actions.ts";
import type { LoopDeps } from "../host.ts";
import { ANSWER_MS, LOOK_EVERY_MS, type SuccessorCheck } from "./successor-check.ts";

export class FormerCluster {
  /** For the doctor, while the member waits. */
  rival: Source["archivedRival"];
  readonly #deps: LoopDeps;
  readonly #archive: Archive;
  readonly #successorCheck: SuccessorCheck;
  #nextLookAt = Number.NEGATIVE_INFINITY;

  constructor(deps: LoopDeps, archive: Archive, successorCheck: SuccessorCheck) {
    this.#successorCheck = successorCheck;
    this.#deps = deps;
    this.#archive = untilAborted(archive, deps.stopSignal);
  }

  /** Returns why the member must not begin to serve. Empty members with --join have their own rule (decisions/bootstrap-or-restore.ts). */
  async find(situation: Situation, data: MemberData | undefined): Promise<string | undefined> {
    const { config, survey, finding, succession } = situation;
    // If a peer answers, the archive may have the cluster that it has just bootstrapped.
    const isNew = finding.kind === "empty" && config.join === undefined && config.initialClusterState === "new";
    if (isNew && survey.lists.length === 0) return await this.#objection(undefined, 1);
    const isAlone = finding.kind === "intact" && finding.isOnlyVoter;
    const hasReadArchive = succession?.kind === "none" && !this.#successorCheck.isPostponed;
    if (isAlone && hasReadArchive && data?.timeline.history?.origin === "founded")
      return await this.#objection(data.timeline.history.id, data.machine.mvcc.currentRevision);
    this.rival = undefined;
    this.#nextLookAt = Number.NEGATIVE_INFINITY;
    return undefined;
  }

  /** A member without data has no timeline. An archive that is away holds no member back. */
  async #objection(timelineId: string | undefined, revision: number): Promise<string | undefined> {
    const { env, log, stopSignal } = this.#deps;
    if (env.now() >= this.#nextLookAt) {
      const timeout = new Error(`the archive did not answer within ${ANSWER_MS} ms`);
      try {
        this.rival = await withTimeout(env, this.#read(timelineId, revision), ANSWER_MS, timeout);
      } catch (error) {
        stopSignal.throwIfAborted();
        log.warn({ error: messageOf(error) }, "could not check whether the archive has a former cluster");
      }
      this.#nextLookAt = env.now() + LOOK_EVERY_MS;
    }
    return (
      this.rival &&
      `this member has ${timelineId === undefined ? "no data" : `only revision ${revision}`}, but its archive has a former cluster ` +
        `with the same peer URLs at revision ${this.rival.revision}. To continue that cluster, start its other members, or run ` +
        "`quorate doctor`. To begin a new one, choose another --archive"
    );
  }

  async #read(timelineId: string | undefined, revision: number): Promise<Source["archivedRival"]> {
    const archive = this.#archive;
    const { records } = await readRegister(archive);
    // A cluster that has used this archive before is no newcomer, whatever a copy has written there.
    if (records.length === 0 || records.some((record) => !record || timelineIdOf(record.history) === timelineId))
      return undefined;
    const sources = sourcesInArchive(archive.url, await readOverview(archive), this.#deps.config);
    for (const { hasOwnPeerUrls, timeline, extent } of sources.keys()) {
      if (hasOwnPeerUrls && timeline && extent && extent.revision > revision)
        return { timeline: timeline.id, revision: extent.revision };
    }
    return undefined;
  }
}
