/** Copies the committed log and bases to the archive. docs/architecture.md explains why a restore is exact. */

import type { Entry, SoftState } from "../../raft/types.ts";
import { crc32c } from "../../storage/crc32c.ts";
import { closing } from "../../storage/disk/files.ts";
import type { KeyEvent } from "../../storage/mvcc/mvcc.ts";
import { type Wal, WalDamagedError } from "../../storage/wal/wal.ts";
import { PATIENT } from "../api/call-limits.ts";
import { errors } from "../api/errors.ts";
import { abortable } from "../client/abortable.ts";
import type { ArchiveConfig } from "../config/archive.ts";
import { QuietLog } from "../platform/logging/quiet-log.ts";
import type { Part } from "../replica/part.ts";
import type { Replica } from "../replica/replica.ts";
import type { DatabaseFile, Databases } from "../replica/snapshots/databases.ts";
import { Timers } from "../replica/timers.ts";
import type { Applied } from "../state/machine.ts";
import { type Archive, BadObjectError } from "./archive.ts";
import { CLOCK_ERROR_MS, timeText } from "./catalog.ts";
import { CommitTimes } from "./commit-times.ts";
import { writeLog } from "./log-object.ts";
import { EffectHasher, type Mark, Marks } from "./marks.ts";
import { basePath, basesOf, continues, logPath, logsOf, type Point, prune } from "./objects.ts";
import type { ArchiveStatus } from "./status.ts";

/** A peer's answer is the index up to which it knows that the archive is complete. */
export const ARCHIVE_PATH = "/quorate/archive";

/** The log may have this many files beyond --max-wals while they are not in the archive. */
const BACKLOG_FILES = 8;
const OBJECT_BYTES = 32 << 20;
/** Reading and encoding a block takes about a millisecond. */
const BLOCK_BYTES = 256 << 10;
/** A base is due after this much log, or twice the size of the store if that is more. That bounds the time of a replay. */
const BASE_AFTER_BYTES = 512 << 20;
const BASE_EVERY_MS = 24 * 3_600_000;
const LONGEST_BASE_PAUSE_MS = 60_000;
/** The leader lists the archive this often, to prune it and to notice lost objects. Work in the background delays that. */
const SURVEY_EVERY_MS = 3_600_000;
const LAST_UPLOAD_MS = 2_000;

export interface ShipperDeps {
  readonly archive: Archive;
  readonly settings: ArchiveConfig;
  readonly wal: Pick<Wal, "read" | "firstIndex" | "segmentCount">;
  readonly databases: Pick<Databases, "open">;
  readonly isCorrupt: () => boolean;
  readonly historyId: () => string | undefined;
  /** Resolves when a new cluster has its history id and its root user. */
  readonly ready: Promise<void>;
}

type Stored = Point & { readonly path: string };

/** What a leader knows of the archive. It is valid for one term. */
interface Position {
  readonly history: string;
  readonly term: number;
  readonly surveyedAt: number;
  /** The newest base, and the end of the log that follows it. Undefined if there is no base. */
  base: Stored | undefined;
  end: Stored | undefined;
  mustPrune: boolean;
}

interface OpenBase {
  readonly point: Omit<Point, "fingerprint">;
  readonly file: Promise<DatabaseFile>;
}

/** Only the leader ships. Every member keeps its log and its marks until they are shipped, because it may lead next. */
export class Shipper implements Part {
  /** 0 until this member knows it. */
  shippedIndex = 0;
  readonly #replica: Replica;
  readonly #deps: ShipperDeps;
  readonly #timers: Timers;
  readonly #quietLog: QuietLog;
  readonly #marks: Marks;
  readonly #hasher = new EffectHasher();
  readonly #times: CommitTimes;
  readonly #stopping = new AbortController();
  #position: Position | undefined;
  /** The index of a base that is uploaded because the archive cannot be continued. */
  #restartIndex: number | undefined;
  #running: Promise<void> | undefined;
  /** A base or a pruning, which must not hold up the log. */
  #background: Promise<void> | undefined;
  /** An entry that the log has lost, possibly behind others that it still has. */
  #unreadableIndex = 0;
  #isElected = false;
  #hasFailed = false;
  /** The log that this member has shipped since the base at `index`, and when it learned of that base (env.now()). */
  #sinceBase = { index: 0, bytes: 0, at: 0 };
  #basePause = { ms: 0, until: 0 };

  constructor(replica: Replica, deps: ShipperDeps) {
    const { env, log, machine } = replica;
    this.#replica = replica;
    this.#deps = deps;
    this.#timers = new Timers(env);
    this.#quietLog = new QuietLog(env, log);
    this.#times = new CommitTimes(replica);
    this.#marks = new Marks(machine.appliedIndex, machine.mvcc.currentRevision, this.#wallClock(), env.now());
  }

  get status(): ArchiveStatus {
    const now = this.#replica.env.now();
    return {
      lagMs: now - (this.#marks.appliedAt(this.shippedIndex) ?? now),
      intervalMs: this.#deps.settings.intervalMs,
      content: undefined,
      verified: undefined,
      problems: new Map(),
    };
  }

  get logNeededAfter(): number {
    const { wal } = this.#deps;
    const index = this.#restartIndex ?? this.shippedIndex;
    const isTooLate = index > 0 && index + 1 < wal.firstIndex;
    if (isTooLate || wal.segmentCount > this.#replica.config.keepSegments + BACKLOG_FILES) return Infinity;
    // A survey reads the last shipped entry, and that needs the term of the entry before it.
    return Math.max(0, index - 2);
  }

  start(): void {
    this.#deps.ready.then(
      () => {
        this.#running = this.#run();
      },
      // The member stops, and reports the reason itself.
      () => undefined,
    );
  }

  appliedInPart(events: readonly KeyEvent[]): void {
    this.#hasher.add(events, this.#replica.machine.auth.revision);
  }

  applied(outcome: Applied, entry: Entry): void {
    const { env, machine } = this.#replica;
    const now = env.now();
    const time = this.#wallClock();
    const hash = this.#hasher.finish(outcome, machine.auth.revision);
    this.#marks.add(outcome, hash, entry.data.length, this.#times.earliest(time, now), time, now);
  }

  ticked(): void {
    this.#times.tick();
  }

  roleChanged({ role }: SoftState): void {
    if (role !== "leader") return;
    this.#isElected = true;
    this.#timers.cancel();
  }

  /** A member that has led until now ships once more, because the whole cluster may be stopping. */
  async stop(): Promise<void> {
    this.#timers.stop();
    const abort = (): void => this.#stopping.abort(errors.stopped);
    const position = this.#position;
    if (position === undefined || this.#hasFailed) abort();
    const limit = this.#replica.env.setTimer(abort, LAST_UPLOAD_MS);
    await this.#running;
    if (position?.end !== undefined) await this.#attempt(() => this.#ship(position, this.#marks.close()));
    limit.cancel();
    abort();
    await this.#background;
  }

  #wallClock(): number {
    return Math.floor(this.#replica.env.wallClock());
  }

  async #run(): Promise<void> {
    const replica = this.#replica;
    while (!this.#timers.isStopped) {
      const dueAt = replica.env.now() + this.#deps.settings.intervalMs;
      this.#isElected = false;
      const hasFailed = !(await this.#attempt(() => (replica.isLeader ? this.#lead() : this.#follow())));
      if (this.#hasFailed && !hasFailed && replica.isLeader) replica.log.info({}, "the archive works again");
      this.#hasFailed = hasFailed;
      if (!this.#isElected) await this.#timers.sleep(Math.max(0, dueAt - replica.env.now()));
    }
  }

  /** Returns false if the work has failed. No failure of the archive stops the member. */
  async #attempt(work: () => Promise<void>): Promise<boolean> {
    const { signal } = this.#stopping;
    try {
      signal.throwIfAborted();
      await abortable(work(), signal);
      return true;
    } catch (error) {
      if (signal.aborted || error === errors.stopped) return false;
      if (error instanceof BadObjectError) this.#position = undefined;
      this.#replica.observer.archiveFailures++;
      const fields = { archive: this.#deps.archive.url, error: error instanceof Error ? error.message : String(error) };
      this.#quietLog.warn(fields, "could not archive; trying again");
      return false;
    }
  }

  async #follow(): Promise<void> {
    const { transport, role, config, machine } = this.#replica;
    this.#position = undefined;
    if (role.leader === 0n || this.shippedIndex >= machine.appliedIndex) return;
    const request = { method: "GET", path: ARCHIVE_PATH, timeoutMs: config.electionMs, signal: this.#stopping.signal };
    // The lag shows a leader that does not answer.
    const response = await transport.request(role.leader, request).catch(() => undefined);
    if (response?.status === 404) throw new Error("the leader does not archive: give --archive to all members");
    const index = response?.status === 200 ? Number(response.body.toString()) : 0;
    if (Number.isSafeInteger(index) && index > 0) this.#shipped(index);
  }

  #shipped(index: number): void {
    this.shippedIndex = index;
    this.#marks.forget(index);
  }

  async #lead(): Promise<void> {
    const { env, role } = this.#replica;
    const { retentionMs } = this.#deps.settings;
    const known = this.#position;
    // A survey would miss a base that is on its way, which would then be due a second time.
    const validMs = this.#background === undefined ? Math.min(SURVEY_EVERY_MS, retentionMs) : Infinity;
    const isFresh = known?.term === role.term && env.now() - known.surveyedAt < validMs;
    if (!isFresh) this.#position = undefined;
    const position = isFresh ? known : await this.#survey(role.term);
    this.#position = position;
    if (!(await this.#canContinue(position))) return await this.#beginAgain(position);
    const base = this.#isBaseDue(position) ? this.#openBase(position) : undefined;
    try {
      // A base that arrived before its log would hide a hole from the next leader.
      await this.#ship(position, this.#marks.close());
    } catch (error) {
      // A base that could not be opened is due again in the next round.
      await base?.file.then((file) => file.close()).catch(() => undefined);
      throw error;
    }
    if (base !== undefined) this.#inBackground(() => this.#uploadBase(position, base, false));
    else if (position.mustPrune && this.#background === undefined) this.#inBackground(() => this.#prune(position));
  }

  #inBackground(work: () => Promise<void>): void {
    this.#background = this.#attempt(work).then(() => {
      this.#background = undefined;
    });
  }

  async #survey(term: number): Promise<Position> {
    const replica = this.#replica;
    const { archive, historyId } = this.#deps;
    const history = historyId();
    if (history === undefined) {
      throw new Error("the cluster has no history id yet: it gets one when all members run, and none is etcd or older");
    }
    const base = (await basesOf(archive, history)).at(-1);
    let end: Stored | undefined = base;
    if (end !== undefined) {
      for await (const log of logsOf(archive, history, end.index)) if (continues(log, end.index)) end = log;
      await this.#refuseOtherLog(history, end);
    }
    this.#shipped(end?.index ?? 0);
    if (base && base.index !== this.#sinceBase.index)
      this.#sinceBase = { index: base.index, bytes: 0, at: replica.env.now() };
    if (end !== undefined && end.time > this.#wallClock() + CLOCK_ERROR_MS) {
      const advice = `correct the clocks; if the archive's time is wrong, move its folder ${history} away`;
      replica.log.warn(
        { time: timeText(end.time), advice },
        "the archive ends in the future, so it is not pruned, and new writes have no time",
      );
    }
    return { history, term, surveyedAt: replica.env.now(), base, end, mustPrune: true };
  }

  /** Members that were all set back to older copies of their data keep their history id, but write other entries. */
  async #refuseOtherLog(history: string, { index, fingerprint }: Point): Promise<void> {
    const { machine, reads } = this.#replica;
    if (index > machine.appliedIndex) await reads.barrier(PATIENT);
    const own = index > machine.appliedIndex ? undefined : await this.#fingerprint(index);
    if (own === fingerprint || own === 0 || (fingerprint === 0 && own !== undefined)) return;
    throw new Error(
      `the archive has an entry ${index} that the cluster has not, so the members run on older copies of their data: ` +
        `restore the archive, or move its folder ${history} away`,
    );
  }

  async #fingerprint(index: number): Promise<number> {
    const [entry] = (await this.#read(index, index)) ?? [];
    return entry === undefined ? 0 : crc32c(entry.data, entry.term >>> 0) || 1;
  }

  /** Returns undefined if the log no longer has the first entry. */
  async #read(from: number, through: number): Promise<readonly Entry[] | undefined> {
    this.#stopping.signal.throwIfAborted();
    try {
      return (await this.#deps.wal.read(from, through, BLOCK_BYTES))?.entries;
    } catch (error) {
      if (!(error instanceof WalDamagedError)) throw error;
      this.#replica.logDamaged(error);
      return undefined;
    }
  }

  async #canContinue({ end }: Position): Promise<boolean> {
    if (end === undefined || end.index < this.#unreadableIndex) return false;
    return (
      end.index >= this.#replica.machine.appliedIndex || (await this.#read(end.index + 1, end.index + 1)) !== undefined
    );
  }

  async #ship(position: Position, through: number): Promise<void> {
    const { history } = position;
    for (let end = position.end as Stored; end.index < through; ) {
      const first = end.index + 1;
      const marks = this.#marks.following(
        end.index,
        Math.max(end.time, position.base?.time ?? 0),
        through,
        OBJECT_BYTES,
      );
      const { index, revision, latest: time } = marks.at(-1) as Mark;
      const point = { index, revision, time, fingerprint: await this.#fingerprint(index) };
      end = { ...point, path: logPath(history, first, point) };
      const content = writeLog({ history, first, marks }, this.#blocks(first, index));
      await this.#deps.archive.put(end.path, content);
      position.end = end;
      this.#shipped(index);
    }
  }

  async *#blocks(first: number, last: number): AsyncGenerator<readonly Entry[]> {
    for (let from = first; from <= last; ) {
      const entries = await this.#read(from, last);
      if (entries === undefined) {
        this.#unreadableIndex = from;
        throw new Error(`the log no longer has entry ${from}`);
      }
      for (const { data } of entries) this.#sinceBase.bytes += data.length;
      from += entries.length;
      yield entries;
    }
  }

  /** The log waits for this base, so that every log object can be reached from one. */
  async #beginAgain(position: Position): Promise<void> {
    const { env, log, observer } = this.#replica;
    const { end } = position;
    // The next round lists the archive first, which costs less than a base while the archive is away.
    this.#position = undefined;
    if (env.now() < this.#basePause.until) throw new Error("the last upload of a base has failed");
    const base = this.#openBase(position);
    this.#restartIndex = base.point.index;
    await this.#uploadBase(position, base, end !== undefined).finally(() => {
      this.#restartIndex = undefined;
    });
    this.#position = position;
    this.#shipped(base.point.index);
    if (end === undefined) return;
    observer.archiveGaps++;
    const fields = { "after-revision": end.revision, "before-revision": base.point.revision };
    log.warn(fields, "the archive has a gap, because the log of this member did not reach back to its end");
  }

  #isBaseDue({ base }: Position): boolean {
    const { env, machine, backend } = this.#replica;
    if (base === undefined || base.index >= machine.appliedIndex || this.#deps.isCorrupt()) return false;
    if (this.#background !== undefined || this.#hasFailed || env.now() < this.#basePause.until) return false;
    const { bytes, at } = this.#sinceBase;
    const isOld =
      Math.max(this.#wallClock() - base.time, env.now() - at) >=
      Math.min(BASE_EVERY_MS, this.#deps.settings.retentionMs / 2);
    return isOld || bytes >= Math.max(BASE_AFTER_BYTES, 2 * backend.inUseBytes);
  }

  #openBase({ base, end }: Position): OpenBase {
    if (this.#deps.isCorrupt()) throw new Error("the store of this member differs from the others, so it is no base");
    const time = Math.max(this.#wallClock(), base?.time ?? 0, end?.time ?? 0);
    const point = { index: this.#marks.close(), revision: this.#replica.machine.mvcc.currentRevision, time };
    // This takes its snapshot of the store before it first waits.
    const file = this.#deps.databases.open(this.#stopping.signal);
    // The upload reports an error.
    file.catch(() => undefined);
    return { point, file };
  }

  async #uploadBase(position: Position, { point, file }: OpenBase, followsGap: boolean): Promise<void> {
    const { env, log } = this.#replica;
    const { archive, settings } = this.#deps;
    try {
      await closing(await file, async (open) => {
        const base = { ...point, fingerprint: await this.#fingerprint(point.index) };
        const path = basePath(position.history, base, followsGap);
        await archive.put(path, bytesOf(open));
        position.base = { ...base, path };
        // The log before the base may be pruned.
        if (base.index >= (position.end?.index ?? 0)) position.end = position.base;
      });
    } catch (error) {
      const ms = Math.min(LONGEST_BASE_PAUSE_MS, 2 * this.#basePause.ms || settings.intervalMs);
      this.#basePause = { ms, until: env.now() + ms };
      throw error;
    }
    this.#basePause = { ms: 0, until: 0 };
    this.#sinceBase = { index: point.index, bytes: 0, at: env.now() };
    position.mustPrune = true;
    log.info({ archive: archive.url, "history-id": position.history, revision: point.revision }, "archived a base");
  }

  async #prune(position: Position): Promise<void> {
    const { archive, settings } = this.#deps;
    position.mustPrune = false;
    const since = this.#wallClock() - settings.retentionMs;
    const objects = await prune(archive, position.history, since, this.#stopping.signal);
    if (objects > 0) this.#replica.log.info({ objects }, "pruned the archive");
  }
}

async function* bytesOf(file: DatabaseFile): AsyncGenerator<Uint8Array> {
  for (let piece = await file.next(); piece !== undefined; piece = await file.next()) yield piece.bytes;
}
