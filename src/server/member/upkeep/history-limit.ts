import { CompactionRequest } from "../../../../proto/generated/etcdserverpb.ts";
import type { CompactionGain, Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { errors } from "../../../api/errors.ts";
import { ITEM_WORK, SLICE_WORK } from "../../../platform/scheduling/meter.ts";
import type { Limits } from "../../config/limits.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Command } from "../../state/command.ts";
import {
  type ByQuota,
  COMPACT_SHARE,
  CROWDED_SHARE,
  canHelp,
  type HistoryPlan,
  planFor,
  QUOTAS,
  type QuotaName,
  type Usage,
} from "./history-plan.ts";

export interface HistoryLimitDeps extends Pick<Replicator, "env" | "scope" | "log"> {
  /** --auto-compaction-before-quota. */
  readonly isEnabled: boolean;
  /** Infinity: no limit. The disk quota changes with the free space of the voters: see DiskQuota.sharedBytes. */
  readonly quotaBytes: (quota: QuotaName) => number;
  /** See DiskQuota.twiceFittingBytes. */
  readonly twiceFittingBytes: () => number;
  readonly isLimitedByDisk: () => boolean;
  /** Called after every applied entry. */
  readonly usedBytes: (quota: QuotaName) => number;
  /** The part of the disk that compactions have freed, and that the defragmenter has not reclaimed yet. */
  readonly droppedBytes: () => number;
  readonly mvcc: Pick<Mvcc, "currentRevision" | "compactRevision" | "pendingCompaction" | "surveyHistory">;
  readonly isLeader: () => boolean;
  /** False for a replica, whose quota does not stop the cluster, and during the alarm CORRUPT. */
  readonly mayCompact: () => boolean;
  /** Whether the member has raised NOSPACE, and clears it when it has room. An alarm of an operator is no reason to hurry. */
  readonly hasOwnAlarm: () => boolean;
  /** See Compactor.isRemoving. */
  readonly isRemoving: () => boolean;
  readonly flushed: () => Promise<unknown>;
  readonly caughtUp: () => Promise<void>;
  readonly propose: (command: Command) => Promise<unknown>;
  readonly limits: Limits;
}

interface Survey {
  readonly revision: number;
  readonly compactRevision: number;
  readonly quotas: ByQuota;
  readonly used: ByQuota;
  readonly history: ByQuota;
  readonly gains: readonly CompactionGain[];
  /** The plan depends on these, and they change without a new revision. */
  readonly hasOwnAlarm: boolean;
  readonly compacts: boolean;
}

const SETTING = "--auto-compaction-before-quota";
/** The same share as in the alert rules and the doctor. */
const WARNING_SHARE = 0.8;
/** The shortest time between two checks. */
const PAUSE_MS = 100;
/** A store that changes without growing is measured again after this time, but at most for this share of the time. */
const USUAL_REST = { ms: 10_000, share: 0.01 };
const ALARM_REST = { ms: 1_000, share: 0.1 };
/** A store that has grown by less is not measured again before that. */
const GROWTH_SHARE = 0.005;
/** Without the setting, the alarm waits this long for the share of the history. The response to a write waits longer for the alarm. */
const EXPLAIN_WAIT_MS = 300;
/** The time for watchers to receive the newest revisions, before a compaction that keeps hardly any history. */
const LEAP_WAIT_MS = 5_000;

const byQuota = (value: (name: QuotaName) => number): ByQuota => ({ disk: value("disk"), memory: value("memory") });
const currentOf = ({ used, history }: Pick<Survey, "used" | "history">, name: QuotaName) => used[name] - history[name];

/**
 * Measures the history when the member nears a quota. With --auto-compaction-before-quota it compacts the oldest part, as
 * history-plan.ts decides. Without the setting it only warns.
 *
 * Each member judges its own store, because quotas, memory and compression differ. The leader comes first. A follower only compacts
 * if the leader has not: its quota is smaller, or the leader lacks the setting or runs etcd.
 */
export class HistoryLimit {
  readonly #deps: HistoryLimitDeps;
  /** Its sleeps end when a write waits for room. */
  readonly #patience: Scope;
  #survey: Survey | undefined;
  #checking: Promise<void> | undefined;
  #isPausing = false;
  #checkedAt = Number.NEGATIVE_INFINITY;
  #surveyMs = 0;
  #hasFailed = false;
  #hasWarned = false;
  /** The shares at which the next check does not wait for the end of the rest. */
  #dueShares = byQuota(() => 0);
  /** The largest write that waits for the next plan. */
  #wantedBytes: number | undefined;

  constructor(deps: HistoryLimitDeps) {
    this.#deps = deps;
    this.#patience = deps.scope.child();
  }

  /** The share of the used bytes that is history. It is only known near a quota. */
  get shares(): ByQuota | undefined {
    const survey = this.#survey;
    if (survey?.compactRevision !== this.#deps.mvcc.compactRevision) return undefined;
    return byQuota((name) => Math.min(1, survey.history[name] / Math.max(1, survey.used[name])));
  }

  /** Fields for a line of the log about a full quota. */
  explain(name: QuotaName): { readonly "history-percent"?: number; readonly advice: string } {
    const share = this.shares?.[name];
    const enlarge =
      name === "disk" && this.#deps.isLimitedByDisk()
        ? "free space on the disk, which limits the quota"
        : "raise the limit";
    const advice = this.#deps.isEnabled
      ? `${SETTING} is set: delete keys, or ${enlarge}`
      : `set ${SETTING}, so that the oldest history is compacted in time; or delete keys and compact, or ${enlarge}`;
    return { ...(share !== undefined && { "history-percent": Math.round(100 * share) }), advice };
  }

  /** Called at the start, after every applied entry, and after every measurement of the disk. */
  observe(): void {
    if (this.#isPausing || this.#checking !== undefined) return;
    const { mvcc, scope } = this.#deps;
    if (this.#share("disk") < COMPACT_SHARE && this.#share("memory") < COMPACT_SHARE) {
      this.#survey = undefined;
      this.#hasWarned = false;
      return;
    }
    if ((this.#isCurrent && !this.#hasFailed) || scope.hasEnded) return;
    if (mvcc.pendingCompaction === undefined && this.#isDue()) void this.#check();
    else this.#pause();
  }

  /**
   * Called when the member is full, before it raises the alarm. Compacts at once if that helps. Returns false if compactions
   * cannot make room for a write of this cost.
   */
  async makeRoom(costBytes: number): Promise<boolean> {
    const { mvcc, scope, isRemoving } = this.#deps;
    if (mvcc.pendingCompaction !== undefined) return this.#compacts && isRemoving();
    if (!this.#compacts) {
      if (this.#isCurrent) return false;
      const wait = scope.child();
      await Promise.race([this.#check(), wait.sleep(EXPLAIN_WAIT_MS)]).finally(() => wait.end());
      return false;
    }
    this.#wantedBytes = Math.max(costBytes, this.#wantedBytes ?? 0);
    this.#patience.wake();
    await this.#check();
    // The check that was running had already made its plan.
    if (this.#wantedBytes !== undefined) await this.#check();
    if (scope.hasEnded) throw errors.stopped;
    // The cluster has no leader at the moment, for example. The caller must not take that for a lack of space.
    if (this.#hasFailed) throw errors.timeout;
    const survey = this.#survey;
    return survey === undefined || QUOTAS.every((name) => canHelp(this.#usage(survey, name, costBytes)));
  }

  get #isCurrent(): boolean {
    const { mvcc, hasOwnAlarm } = this.#deps;
    const survey = this.#survey;
    if (survey?.revision !== mvcc.currentRevision || survey.compactRevision !== mvcc.compactRevision) return false;
    if (this.#quotaBytes("disk") < (1 - GROWTH_SHARE) * survey.quotas.disk) return false;
    return survey.hasOwnAlarm === hasOwnAlarm() && survey.compacts === this.#compacts;
  }

  get #compacts(): boolean {
    return this.#deps.isEnabled && this.#deps.mayCompact();
  }

  /** The history leaves room on the disk for a snapshot, unless the current data nearly takes that room by itself. */
  #quotaBytes(name: QuotaName, currentBytes = this.#survey ? currentOf(this.#survey, name) : 0): number {
    const quotaBytes = this.#deps.quotaBytes(name);
    if (name !== "disk" || !this.#compacts) return quotaBytes;
    const twiceFitting = this.#deps.twiceFittingBytes();
    return currentBytes < CROWDED_SHARE * twiceFitting ? Math.min(quotaBytes, twiceFitting) : quotaBytes;
  }

  /** Of the lowest quota that can apply, because only a survey knows the current data. */
  #share(name: QuotaName): number {
    return this.#deps.usedBytes(name) / this.#quotaBytes(name, 0);
  }

  #needed(name: QuotaName): number {
    return this.#deps.usedBytes(name) - (name === "disk" ? this.#deps.droppedBytes() : 0);
  }

  #usage({ used, history }: Survey, name: QuotaName, wantedBytes = 0): Usage {
    const wanted = name === "disk" ? wantedBytes : 0;
    const quota = this.#quotaBytes(name, currentOf({ used, history }, name) + wanted);
    return { quota, used: used[name], history: history[name], wanted };
  }

  #isDue(): boolean {
    const { env, hasOwnAlarm } = this.#deps;
    const rest = hasOwnAlarm() ? ALARM_REST : USUAL_REST;
    if (env.now() - this.#checkedAt >= Math.max(rest.ms, this.#surveyMs / rest.share)) return true;
    if (this.#hasFailed) return false;
    const dueShare = (name: QuotaName): number => Math.max(COMPACT_SHARE, this.shares ? this.#dueShares[name] : 0);
    return QUOTAS.some((name) => this.#needed(name) / this.#quotaBytes(name) >= dueShare(name));
  }

  #pause(): void {
    if (this.#isPausing) return;
    this.#isPausing = true;
    this.#deps.scope.after(PAUSE_MS, () => {
      this.#isPausing = false;
      this.observe();
    });
  }

  /** Concurrent callers share one check. Never rejects. */
  #check(): Promise<void> {
    const { env, scope, log } = this.#deps;
    this.#checking ??= this.#surveyAndAct()
      .then(
        () => false,
        (error: unknown) => {
          this.#wantedBytes = undefined;
          if (!scope.hasEnded) log.warn({ error: String(error) }, "could not check the history; trying again");
          return true;
        },
      )
      .then((hasFailed) => {
        this.#hasFailed = hasFailed;
        this.#checkedAt = env.now();
        this.#checking = undefined;
        this.#pause();
      });
    return this.#checking;
  }

  async #surveyAndAct(): Promise<void> {
    const survey = await this.#measure();
    const wantedBytes = this.#wantedBytes;
    this.#wantedBytes = undefined;
    this.#survey = survey;
    if (survey === undefined) return;
    if (!this.#compacts) return this.#warnIfDue(survey);
    this.#warnIfCrowded(survey);
    await this.#compactIfDue(survey, wantedBytes);
  }

  /** Returns undefined if a compaction changes the history meanwhile. */
  async #measure(): Promise<Survey | undefined> {
    const { env, scope, mvcc, flushed, hasOwnAlarm } = this.#deps;
    // Changes that are not flushed count uncompressed.
    await flushed();
    const startedAt = env.now();
    const { currentRevision: revision, compactRevision } = mvcc;
    if (mvcc.pendingCompaction !== undefined) return undefined;
    const used = byQuota((name) => this.#needed(name));
    const walk = mvcc.surveyHistory();
    do {
      await env.scheduler.lanes.compaction.next();
      scope.signal.throwIfAborted();
      if (mvcc.compactRevision !== compactRevision) return undefined;
    } while (!walk.slice(SLICE_WORK / ITEM_WORK));
    this.#surveyMs = env.now() - startedAt;
    const gains = walk.gains();
    const history = byQuota((name) => gains.at(-1)?.[name] ?? 0);
    const quotas = byQuota((name) => this.#quotaBytes(name, currentOf({ used, history }, name)));
    return {
      revision,
      compactRevision,
      quotas,
      used,
      gains,
      history,
      hasOwnAlarm: hasOwnAlarm(),
      compacts: this.#compacts,
    };
  }

  #warnIfCrowded(survey: Survey): void {
    const currentShare = (name: QuotaName): number => currentOf(survey, name) / survey.quotas[name];
    const name = QUOTAS.find((each) => currentShare(each) >= CROWDED_SHARE);
    if (name === undefined || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#deps.log.warn(
      { quota: name, "current-percent": Math.round(100 * currentShare(name)), ...this.explain(name) },
      "current data nearly fills a quota; compactions become frequent, which slows writes and can fail paged lists and watches",
    );
  }

  #warnIfDue({ quotas, used }: Survey): void {
    const { log } = this.#deps;
    const name = QUOTAS.find((each) => used[each] >= WARNING_SHARE * quotas[each]);
    this.#dueShares = byQuota((each) =>
      name === undefined ? Math.max(WARNING_SHARE, used[each] / quotas[each] + GROWTH_SHARE) : Number.POSITIVE_INFINITY,
    );
    if (name === undefined || this.#hasWarned) return;
    this.#hasWarned = true;
    log.warn(
      { quota: name, "used-percent": Math.round((100 * used[name]) / quotas[name]), ...this.explain(name) },
      "a quota is nearly full",
    );
  }

  /** The plan of the quota that needs the larger compaction. */
  #plan(survey: Survey, wantedBytes: number | undefined): HistoryPlan & { readonly name: QuotaName } {
    const { limits, isLeader, hasOwnAlarm } = this.#deps;
    const situation = {
      isLeader: isLeader(),
      isUrgent: wantedBytes !== undefined || hasOwnAlarm(),
      disarmShare: hasOwnAlarm() ? limits.disarmShare : undefined,
    };
    const planOf = (name: QuotaName) => planFor(name, this.#usage(survey, name, wantedBytes), survey.gains, situation);
    const plans = { disk: planOf("disk"), memory: planOf("memory") };
    this.#dueShares = byQuota((name) =>
      Math.max(plans[name].dueShare, survey.used[name] / survey.quotas[name] + GROWTH_SHARE),
    );
    const name = (plans.memory.revision ?? 0) > (plans.disk.revision ?? 0) ? "memory" : "disk";
    return { ...plans[name], name };
  }

  async #compactIfDue(survey: Survey, wantedBytes: number | undefined): Promise<void> {
    const { log, mvcc, hasOwnAlarm, caughtUp, propose } = this.#deps;
    const { quotas } = survey;
    const due = this.#plan(survey, wantedBytes);
    if (due.revision === undefined || due.revision <= survey.compactRevision) return;
    if (due.isLeap && wantedBytes === undefined && !hasOwnAlarm()) await this.#patience.sleepOrThrow(LEAP_WAIT_MS);
    // The entries that this member has not applied may contain a compaction.
    await caughtUp();
    if (mvcc.compactRevision !== survey.compactRevision || !this.#compacts) return;
    // A compaction cannot be undone, and a disk may have got room meanwhile.
    const { name, revision } = this.#plan(survey, wantedBytes);
    if (revision === undefined || revision <= survey.compactRevision) return;
    const fields = {
      revision,
      "kept-revisions": mvcc.currentRevision - revision,
      quota: name,
      "used-percent": Math.round((100 * survey.used[name]) / quotas[name]),
      "history-percent": this.explain(name)["history-percent"],
    };
    try {
      await propose({ compaction: CompactionRequest.create({ revision }) });
    } catch (error) {
      // Another member or a client was faster.
      if (error === errors.compacted) return;
      throw error;
    }
    log.info(fields, "compacted the oldest history to stay within a quota");
  }
}
