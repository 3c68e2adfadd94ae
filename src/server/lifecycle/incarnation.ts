import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { isStoreDamage } from "../../../storage/store/errors.ts";
import { SUPERSEDED } from "../../api/data-lost.ts";
import { hexId } from "../../api/ids.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import type { StateName } from "../../platform/member-state.ts";
import { durationText } from "../../platform/metrics/slow-steps.ts";
import { isDamage, LostDataError } from "../datadir/files/damaged-data.ts";
import { MARKS, markSuperseded, setMark } from "../datadir/files/markers.ts";
import { bootstrap, type Opening, type Source } from "../datadir/start/bootstrap.ts";
import type { EntryDeaths } from "../datadir/start/entry-deaths.ts";
import { lossAfterReplay } from "../datadir/start/lost-entries.ts";
import { type MemberData, release } from "../datadir/start/member-data.ts";
import { idToMark } from "../datadir/timeline/own-timeline.ts";
import type { Split } from "../datadir/timeline/split.ts";
import { type Member, type MemberDeps, startMember } from "../member/member.ts";
import { replayCheck } from "../member/replay.ts";
import { isNamedCorrupt } from "../member/upkeep/corruption-alarm.ts";
import type { ForceOrder } from "../recovery/force/force-new-cluster.ts";
import { isUnborn, type Verdict } from "../recovery/rules.ts";
import { withTimeout } from "../replication/timers.ts";
import type { SuccessorCheck } from "./archive-checks/successor-check.ts";
import type { Retire } from "./decisions/actions.ts";
import type { AttachedPorts, LoopDeps, RunnerEvents } from "./host.ts";
import type { Finding } from "./inspect.ts";
import { Autopilot } from "./joining/autopilot.ts";
import type { Channel } from "./joining/channel.ts";
import type { OwnSource } from "./own-source.ts";
import { RecoveryPoll } from "./recovery-poll.ts";
import { reportAt, urlsAtAllSites } from "./survey.ts";

const SLOW_SYNC_MS = 1_000;
/** A disk that hangs must not keep a damaged member running, nor one that stops. All acknowledged writes are synced already. */
const MARK_MS = 2_000;
const END_MS = 20_000;

export interface RunOptions {
  isBehind?: boolean;
  /** The reason to leave Raft at once. */
  withdrawal?: string;
  retire?: Retire;
  hasNewStore?: boolean;
  successorCheck?: SuccessorCheck | undefined;
  ownSource?: OwnSource;
}

interface Restart {
  /** Continues the log line "restarting". */
  readonly why: string;
  readonly finding?: Finding;
  /** The archive or a peer shows that another timeline has replaced the data. */
  readonly isOutdated?: boolean;
  /** `quorate force-new-cluster` has chosen this member. */
  readonly forceOrder?: ForceOrder;
}

/** A member from the opening of its data until all is closed. A member that needs other data ends its incarnation, and begins another. */
export class Incarnation {
  /** Set while it runs. The autopilot needs --join, and ends with a withdrawal. */
  member: Member | undefined;
  autopilot: Autopilot | undefined;
  readonly #deps: LoopDeps & RunnerEvents;
  readonly #ended = new AbortController();
  readonly #quietLog: QuietLog;
  #entryDeaths: EntryDeaths | undefined;
  /** They may still be opening at the end. The next incarnation needs their addresses. */
  #ports: Promise<AttachedPorts> | undefined;
  /** Resolves the result of `run`. */
  #finish: ((restart?: Restart) => void) | undefined;
  #isOpen = false;
  #isRestarting = false;
  #marking: Promise<void> | undefined;
  #retiring: Promise<Split | undefined> | undefined;
  /** Resolves when the marker is written, and Raft has ended too. */
  #retirement: Promise<Split | undefined> | undefined;
  #ending: Promise<void> | undefined;

  constructor(deps: LoopDeps & RunnerEvents) {
    this.#deps = deps;
    this.#quietLog = new QuietLog(deps.env, deps.log);
  }

  /** See `bootstrap`. */
  async open(source: Source): Promise<Opening> {
    const { config, env, log, observer, dataWatch } = this.#deps;
    const onWalSync = () => {
      const startedAt = env.now();
      return (): void => {
        const now = env.now();
        const ms = now - startedAt;
        dataWatch?.logSynced(now);
        observer.logSyncs.observe(ms / 1_000);
        observer.steps.add("sync the log", startedAt, now);
        if (ms <= SLOW_SYNC_MS) return;
        log.warn({ took: durationText(ms), "expected-duration": durationText(SLOW_SYNC_MS) }, "slow fdatasync");
      };
    };
    const onWalWrite = (bytes: number): void => {
      observer.logBytes += bytes;
    };
    const openBackend = (path: string) => this.#deps.openBackend(path, this.#fail);
    this.#isOpen = false;
    const opening = await bootstrap(config, { ...this.#deps, openBackend, onWalSync, onWalWrite }, source);
    this.#isOpen = opening.kind !== "blocked";
    return opening;
  }

  /** Takes over the data, and runs until `end` is called or the member needs a restart. The caller must then call `end`. */
  async run(opened: MemberData, options: RunOptions, channel: Channel | undefined): Promise<Restart | undefined> {
    const finished = new Promise<Restart | undefined>((resolve) => {
      this.#finish = resolve;
    });
    const { log, dataWatch } = this.#deps;
    const data = await this.#prepare(opened, options).catch((error) =>
      release(opened).then(() => Promise.reject(error)),
    );
    const isReplayed = replayCheck(data);
    const member = await startMember(this.#deps.config, data, this.#depsOf(data, options, channel));
    if (this.#ended.signal.aborted) return void (await member.stop());
    this.member = member;
    if (options.withdrawal !== undefined) member.withdraw(options.withdrawal).catch(this.#exit);
    if (options.retire !== undefined) this.#retire(data, options.retire);
    dataWatch?.start((path) => {
      const advice =
        "do not stop this process before `quorate backup` has saved its state, unless the other members have a leader";
      log.error(
        { path, advice },
        "the data directory was deleted, moved or replaced; this member accepts no more writes",
      );
      member.withdraw().catch(this.#exit);
    });
    const { server } = member;
    const ids = { "member-id": hexId(data.memberId), "cluster-id": hexId(data.clusterId) };
    const status = { "applied-index": server.status().raftAppliedIndex, "etcd-version": server.versions().server };
    log.info({ ...ids, ...status }, "joined the cluster's peers");
    try {
      const served = this.#serve(member, data, isReplayed, options.hasNewStore === true && isNamedCorrupt(data));
      return await Promise.race([finished, served.then(() => finished)]);
    } catch (error) {
      await this.end(0).catch((reason: unknown) => log.warn({ error: String(reason) }, "could not clean up"));
      throw error;
    }
  }

  /** Resolves when all data is on disk and all work has ended. See AttachedPorts.close. */
  async end(graceMs: number, isReplaced = false): Promise<void> {
    const { env, dataWatch } = this.#deps;
    const { member } = this;
    this.member = undefined;
    this.#ended.abort();
    this.#finish?.();
    const close = async (): Promise<void> => {
      // `run` has reported a port that could not be opened.
      await (await this.#ports?.catch(() => undefined))?.close(graceMs, isReplaced);
      if (this.#retiring !== undefined) await this.#retiring;
      await member?.stop().finally(() => dataWatch?.stop());
    };
    const hangs = new Error(`the disk did not finish its work within ${END_MS} ms of the stop`);
    this.#ending ??= withTimeout(env, close(), graceMs + END_MS, hangs);
    await this.#ending;
  }

  async #prepare(opened: MemberData, { isBehind = false }: RunOptions): Promise<MemberData> {
    const { config, disk, log, onOpened, openEntryDeaths, dataWatch } = this.#deps;
    let data: MemberData = { ...opened, isBehind };
    if (isBehind) {
      const advice =
        "if no leader appears, run `quorate doctor`. After you have chosen this timeline, restart this member";
      log.info({ advice }, "this member starts no election for now, because a peer has continued without it");
    }
    if (config.heal && data.machine.cluster.members().length > 1 && urlsAtAllSites(config).length === 0) {
      log.warn(
        { advice: `list all members there${config.join ? "" : ", and set --initial-cluster-state=existing"}` },
        config.join
          ? "--join names no other member, so this member would bootstrap a new cluster on an empty disk if no member reaches it"
          : "--initial-cluster names no other member, so this member cannot heal, and would bootstrap a new cluster on an empty disk",
      );
    }
    data = (await onOpened?.(data)) ?? data;
    this.#entryDeaths = await openEntryDeaths?.(data);
    await dataWatch?.record(disk);
    return data;
  }

  #depsOf(data: MemberData, { successorCheck, ownSource }: RunOptions, channel: Channel | undefined): MemberDeps {
    const heal = (): void => this.#restart({ why: "to heal" });
    const onForce = (order: ForceOrder): void => this.#restart({ why: "to continue alone", forceOrder: order });
    return {
      ...this.#deps,
      entryDeaths: this.#entryDeaths,
      retirement: () => this.#retirement,
      onFatal: this.#fail,
      onReplaced: () => this.#restart({ why: "from a database snapshot" }),
      stopIfOutdated: (overview, timelineId) => {
        if (!successorCheck?.isFoundOutdated(overview, timelineId)) return;
        this.#restart({ why: "to wait, because a restore has replaced its data", isOutdated: true });
        throw new Error("a restore has replaced the data of this member");
      },
      onWithdrawn: (reason) => {
        this.autopilot = undefined;
        this.#setState("withdrawn", reason);
      },
      onRemoved: () => this.#removed(data),
      ...(ownSource && {
        createRecoveryPoll: (replicator, cluster) => {
          const onVerdict = (verdict: Verdict): void => this.#follow(verdict, data, ownSource);
          return new RecoveryPoll(replicator, cluster, { ...this.#deps, ownSource, onVerdict });
        },
      }),
      ...(channel && {
        createAutopilot: (replicator, cluster) => {
          this.autopilot = new Autopilot(replicator, cluster, channel, {
            onFatal: this.#deps.onFatal,
            onForce,
          });
          return this.autopilot;
        },
      }),
      ...(this.#deps.config.heal && {
        onDamagedLog: (error) => this.#mark(error, heal),
        onLostEntries: () =>
          this.#mark(new LostDataError("this member has lost log entries that it had acknowledged"), heal),
        // The alarm is in the data, so it needs no mark. The timer lets the apply of its entry end first.
        onCorrupt: () => isNamedCorrupt(data) && this.#deps.env.setTimer(heal, 0),
      }),
    };
  }

  /** `disarms`: the alarm CORRUPT was about the former store. If the new one differs too, the next comparison raises it again. */
  async #serve(member: Member, data: MemberData, isReplayed: () => boolean, disarms: boolean): Promise<void> {
    const { signal } = this.#ended;
    this.#ports = this.#deps.attachPorts(member, signal, isReplayed);
    const ports = await this.#ports;
    try {
      await member.ready;
    } catch (error) {
      // A member that finds damage does not become ready. The mark is followed by a restart or an exit.
      if (this.#marking === undefined) throw error;
      return;
    }
    if (signal.aborted) return;
    const loss = lossAfterReplay(this.#deps.config, data);
    if (loss !== undefined) {
      // A member that cannot heal fails its start, which logs the command of a restore.
      if (!this.#deps.config.heal || data.machine.cluster.members().length === 1) throw loss;
      return this.#fail(loss);
    }
    const { name } = this.#deps.state;
    if (name === "starting" || name === "joining") this.#setState("serving");
    ports.ready();
    if (!disarms) return;
    const { memberId: memberID } = member.server;
    const alarm = { action: AlarmRequestAlarmAction.DEACTIVATE, memberID, alarm: AlarmType.CORRUPT };
    await member.propose({ alarm }).catch((error: unknown) => {
      const advice = "if it stays, run etcdctl alarm disarm";
      this.#deps.log.warn({ error: String(error), advice }, "could not disarm the alarm CORRUPT");
    });
  }

  /** Only the loop replaces data, after it has applied the rules once more to the closed log. */
  #follow(verdict: Verdict, data: MemberData, ownSource: OwnSource): void {
    if (verdict.kind === "run") {
      const { reason, lacks } = verdict;
      ownSource.lacksMachines = lacks;
      if (reason !== undefined) this.#quietLog.warn({ reason }, "cannot serve yet");
    } else if (verdict.kind === "yield" && !isUnborn(ownSource.describe())) {
      this.#retire(data, { ...verdict, kind: "retire" });
    } else this.#restart({ why: "because it has met another timeline", isOutdated: true });
  }

  /** The member leaves at once, and does not wait for its disk. The marker keeps it out if it starts again while it is partitioned. */
  #retire(data: MemberData, { reason, peer }: Retire): void {
    const { disk, config, log, state } = this.#deps;
    const timelineId = this.member?.describe().timeline?.id ?? idToMark(data.timeline);
    if (this.member === undefined || state.name === "withdrawn") return;
    const withdrawing = this.member.withdraw(reason, SUPERSEDED).catch(this.#exit);
    const mark = async (): Promise<Split | undefined> => {
      const stored = await markSuperseded(disk, config, timelineId, undefined);
      const [url] = peer?.timeline?.supersedes?.[0] === timelineId ? (peer.urls ?? []) : [];
      const split = url && (await reportAt(url, this.#deps))?.history?.split;
      return split ? await markSuperseded(disk, config, timelineId, split) : stored;
    };
    this.#retiring ??= mark().catch((error: unknown) => {
      const advice = "do not start it again with this data";
      log.error({ error: String(error), advice }, "could not mark the data of this member as superseded");
      return undefined;
    });
    this.#retirement = withdrawing.then(() => this.#retiring);
  }

  /** With --join the process goes on, because an exit would only make a supervisor start it again. */
  #removed({ wal, machine }: MemberData): void {
    if (this.autopilot !== undefined) {
      const { historyId } = this.autopilot.view();
      const identity = { ids: wal.metadata, historyId, members: machine.cluster.members() };
      const finding = { kind: "removed", ...identity, wasRunning: this.autopilot.phase !== "starting" } as const;
      this.#restart({ why: "without its seat in the cluster", finding });
    } else if (this.#deps.config.join === undefined) {
      this.#setState("removed");
      this.#deps.onRemoved();
    }
  }

  /** A member that has only lost data heals in this process. After other damage, its next start heals. */
  readonly #fail = (error: unknown): void => {
    this.#entryDeaths?.failed(error);
    const isHealable = this.#deps.config.heal && isDamage(error);
    // While the data is opened, `open` rejects with the same error.
    if (isHealable && !this.#isOpen) return;
    // Damage of the store needs no mark, because the next start checks that segment.
    if (!isHealable || isStoreDamage(error)) this.#exit(error);
    else
      this.#mark(error, () => (error instanceof LostDataError ? this.#restart({ why: "to heal" }) : this.#exit(error)));
  };

  #mark(error: Error, then: () => void): void {
    const { env, disk, config } = this.#deps;
    const write = () => setMark(disk, config, error instanceof LostDataError ? MARKS.lostEntries : MARKS.damagedLog);
    this.#marking ??= withTimeout(env, write(), MARK_MS, error).then(then, () => this.#exit(error));
  }

  /** Without its files, a process may have the last copy of the data. So it neither exits nor restarts. */
  readonly #exit = (error: unknown): void => {
    const { dataWatch, log } = this.#deps;
    if (dataWatch?.isLost()) log.warn({ error: String(error) }, "an operation failed without the data directory");
    else this.#deps.onFatal(error);
  };

  #restart(restart: Restart): void {
    const mayHaveLastCopy = this.#deps.dataWatch?.isLost() || this.#deps.state.name === "withdrawn";
    if (mayHaveLastCopy || this.#finish === undefined) return;
    this.#isRestarting = true;
    this.#finish(restart);
  }

  /** Messages of peers can still arrive while an incarnation ends. The state belongs to the loop again by then. */
  #setState(name: StateName, reason?: string): void {
    if (!this.#isRestarting && !this.#ended.signal.aborted) this.#deps.setState(name, reason);
  }
}
