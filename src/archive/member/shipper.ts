/** Copies the committed log and bases to the archive. docs/design.md explains why a restore is exact. */

import type { Entry } from "../../../raft/types.ts";
import { crc32c } from "../../../storage/crc32c.ts";
import { closing } from "../../../storage/disk/files.ts";
import type { HistoryPoint } from "../../datadir/history/descent.ts";
import type { DatabaseFile } from "../../replica/snapshots/databases.ts";
import { BadObjectError, listAll, putText } from "../archive.ts";
import { REGISTER } from "../lineage.ts";
import { writeLog } from "../log-object.ts";
import { CLOCK_TOLERANCE_MS, type Mark, type Marks } from "../marks.ts";
import {
  type ArchiveObject,
  type Base,
  basePath,
  type LogObject,
  linkTo,
  logPath,
  type Point,
  type Sealed,
  sealPath,
  sealsOf,
} from "../objects.ts";
import type { ClusterClock } from "./cluster-clock.ts";
import type { Context } from "./context.ts";
import type { Ownership, OwnLog } from "./own-log.ts";
import type { Outcome } from "./report.ts";
import type { Surveyor } from "./survey.ts";

/** The log may have this many files beyond --max-wals while they are not in the archive. */
const BACKLOG_FILES = 8;
const OBJECT_BYTES = 32 << 20;
/** A base is due after this much log, or twice the size of the store if that is more. That bounds the time of a replay. */
const BASE_AFTER_BYTES = 512 << 20;
/** A verification keeps the names of the objects after the newest base in memory. */
const BASE_AFTER_OBJECTS = 20_000;
const BASE_EVERY_MS = 24 * 3_600_000;
const LONGEST_BASE_PAUSE_MS = 60_000;
/** The leader looks for other writers this often, with two requests. */
const LOOK_EVERY_MS = 52_000;
/** It lists the ends of all histories this often, to notice lost objects and writers that leave no seals. */
const SURVEY_EVERY_MS = 3 * 3_600_000;

/** What a leader knows of the archive. It is valid for one term. */
export interface Position {
  readonly history: string;
  readonly term: number;
  readonly surveyedAt: number;
  /** The names in the register at that time, and the last index of the history. */
  readonly register: string;
  readonly surveyedIndex: number;
  lookedAt: number;
  bases: readonly Base[];
  /** The end of the log that follows the newest base, and the number of its objects. Undefined if there is no base. */
  end: ArchiveObject | undefined;
  objects: number;
}

interface OpenBase {
  readonly point: Omit<Point, "fingerprint">;
  readonly file: Promise<DatabaseFile>;
}

interface Parts {
  readonly ownLog: OwnLog;
  readonly surveyor: Surveyor;
  readonly marks: Marks;
  readonly clock: ClusterClock;
}

/** Only the leader ships. Every member keeps its log and its marks until they are shipped, because it may lead next. */
export class Shipper {
  /** Undefined until this member knows it. */
  shipped: HistoryPoint | undefined;
  position: Position | undefined;
  /** A verification asks for a new base. */
  neededBase: Outcome["neededBase"];
  /** A base, which must not hold up the log. */
  background: Promise<void> | undefined;
  /** The age in the newest seal, and when this member learned of it (env.now()). */
  lastAge: { readonly ms: number; readonly at: number };
  readonly #context: Context & Parts;
  readonly #keys: string;
  /** The index of a base that is uploaded because the archive cannot be continued. */
  #restartIndex: number | undefined;
  /** An entry that the log has lost, possibly behind others that it still has. */
  #unreadableIndex = 0;
  /** The log that this member has shipped since the base at `index`, and when it learned of that base. */
  #sinceBase = { index: 0, bytes: 0, at: 0 };
  #basePause = { ms: 0, until: 0 };

  constructor(context: Context, parts: Parts) {
    this.#context = { ...context, ...parts };
    this.#keys = crc32c(Buffer.from(context.settings.recipients.toSorted().join())).toString(16);
    this.lastAge = { ms: 0, at: context.replica.env.now() };
  }

  /** See `Seal.ageMs`. */
  get ageMs(): number {
    return Math.floor(this.lastAge.ms + this.#context.replica.env.now() - this.lastAge.at);
  }

  get logNeededAfter(): number {
    const { wal, replica } = this.#context;
    const index = this.#restartIndex ?? this.shipped?.index ?? 0;
    const isTooLate = index > 0 && index + 1 < wal.firstIndex;
    if (isTooLate || wal.segmentCount > replica.config.keepSegments + BACKLOG_FILES) return Infinity;
    // A survey reads the last shipped entry, and that needs the term of the entry before it.
    return Math.max(0, index - 2);
  }

  /** Called once per heartbeat interval, because a call to the archive may hang while the log is cut. */
  tick(): void {
    const { wal, replica, ownLog } = this.#context;
    const { keepSegments } = replica.config;
    if (this.shipped && keepSegments > 0 && wal.segmentCount > keepSegments + BACKLOG_FILES / 4)
      ownLog.remember(this.shipped.index);
  }

  /** The archive has the log up to this point, and its newest seal has this age. */
  learn(shipped: HistoryPoint, ageMs = this.lastAge.ms): void {
    const { marks, ownLog, replica } = this.#context;
    this.shipped = shipped;
    ownLog.learn({ shipped });
    marks.forget(shipped.index);
    if (ageMs !== this.lastAge.ms) this.lastAge = { ms: ageMs, at: replica.env.now() };
  }

  /** One round of the leader. The log is uploaded only if it `isDue`, or together with a base. */
  async lead(isDue: boolean): Promise<void> {
    const { marks, problems } = this.#context;
    const known = this.position;
    if (known !== undefined && !(await this.#isValid(known))) this.position = undefined;
    this.position ??= await this.#survey();
    const { position } = this;
    if (!(await this.#canContinue(position))) return await this.#beginAgain(position);
    const base = this.#isBaseDue(position) ? this.#openBase(position) : undefined;
    try {
      // A base that arrived before its log would hide a hole from the next leader.
      if (isDue || base) await this.ship(position, marks.close());
    } catch (error) {
      // A base that could not be opened is due again in the next round.
      await base?.file.then((file) => file.close()).catch(() => undefined);
      throw error;
    }
    if (base === undefined) return;
    this.background = problems
      .attempt("base", () => this.#uploadBase(position, base, this.neededBase === "after damage"))
      .then(() => {
        this.background = undefined;
      });
  }

  async #isValid(position: Position): Promise<boolean> {
    const { archive, settings, problems, replica } = this.#context;
    const now = replica.env.now();
    // A survey would miss a base that is on its way, which would then be due a second time.
    const validMs = this.background === undefined ? Math.min(SURVEY_EVERY_MS, settings.retentionMs) : Infinity;
    if (position.term !== replica.role.term || now - position.surveyedAt >= validMs) return false;
    // Frequent uploads cost many requests anyway. After a failure, only an answer shows that the archive works again.
    const pauseMs = Math.min(LOOK_EVERY_MS, Math.max(11 * settings.intervalMs, (now - this.lastAge.at) / 4));
    if (now - position.lookedAt < pauseMs && problems.get("round") === undefined) return true;
    position.lookedAt = now;
    if ((await listAll(archive, REGISTER)).join() !== position.register) return false;
    return (await this.#readSeals(position, position.end)) === "own";
  }

  async #survey(): Promise<Position> {
    const { surveyor, replica } = this.#context;
    const { term } = replica.role;
    const { history, tip, overview } = await surveyor.claim();
    const { bases = [], end, objects = 0, ageMs = 0 } = tip ?? {};
    const now = replica.env.now();
    this.learn({ history, index: end?.index ?? 0 }, ageMs);
    const base = bases.at(-1);
    if (base && base.index !== this.#sinceBase.index) this.#sinceBase = { index: base.index, bytes: 0, at: now };
    const surveyed = {
      surveyedAt: now,
      lookedAt: now,
      register: overview.names.join(),
      surveyedIndex: tip?.last.index ?? 0,
    };
    return { history, term, bases, end, objects, ...surveyed };
  }

  /** Lists the seals from `end` on. They must include its own and that of `added`, and be of this cluster. */
  async #readSeals({ history, surveyedIndex }: Position, end: ArchiveObject | undefined, added?: Sealed) {
    const { archive, ownLog, writer } = this.#context;
    const from = end?.index ?? 1;
    let [hasEnd, hasAdded] = [end?.seal === undefined, added === undefined];
    let found: Ownership | undefined;
    /** Another leader relies on `added`, so it must stay. */
    let isContinued = false;
    for await (const sealed of sealsOf(archive, history, from - 1)) {
      hasEnd ||= sealed.index === from;
      hasAdded ||= sealed.path === added?.path;
      if (sealed.index === from || sealed.seal.writer === writer) continue;
      const ownership = await ownLog.ownership(history, sealed);
      if (ownership === "other") found = "other";
      else if (ownership === "unknown" && sealed.index > surveyedIndex) found ??= "unknown";
      isContinued ||= sealed.seal.previous === linkTo(added);
    }
    if (found === "other" && isContinued) return "unknown";
    return found ?? (hasEnd && hasAdded ? "own" : "missing");
  }

  /**
   * An object counts only when a list has shown its seal, and none of another cluster. Of two clusters that continue the same
   * object at once, at least one sees the other. That one withdraws its object, and its next survey begins a branch.
   */
  async #store<T extends Base | LogObject>(
    position: Position,
    object: T,
    digest: number,
    content: AsyncIterable<Uint8Array>,
  ) {
    const { archive, ownLog, writer, replica } = this.#context;
    const { end } = position;
    ownLog.learn({ writers: [writer] });
    const { path, checksum } = await archive.put(object.path, content);
    this.lastAge = { ms: this.ageMs, at: replica.env.now() };
    const sealed = {
      ...object,
      path,
      seal: { checksum, previous: linkTo(end), digest, ageMs: this.lastAge.ms, writer, keys: this.#keys },
    };
    await putText(archive, sealPath(sealed));
    const found = await this.#readSeals(position, end && end.index >= object.index ? sealed : end, sealed);
    if (found === "own") return sealed;
    this.position = undefined;
    if (found === "missing")
      throw new BadObjectError(path, "was uploaded, but the archive does not list it after what it continues");
    if (found === "other") for (const each of [sealPath(sealed), path]) await archive.remove(each);
    throw new Error("another writer has continued the same history");
  }

  async #canContinue({ end }: Position): Promise<boolean> {
    const { replica, ownLog } = this.#context;
    if (end === undefined || end.index < this.#unreadableIndex) return false;
    return end.index >= replica.machine.appliedIndex || (await ownLog.read(end.index + 1, end.index + 1)) !== undefined;
  }

  async ship(position: Position, through: number): Promise<void> {
    const { ownLog } = this.#context;
    const { history } = position;
    for (let end = position.end; end !== undefined && end.index < through; ) {
      const first = end.index + 1;
      const marks = this.#context.marks.following(end.index, end.time, through, OBJECT_BYTES);
      const { index, revision, latest: time } = marks.at(-1) as Mark;
      const { fingerprint, digest } = await ownLog.identify(index);
      const previous = (await ownLog.identify(end.index)).digest;
      const point = { index, revision, time, fingerprint };
      const content = writeLog({ history, first, previous, marks }, this.#blocks(first, index));
      end = await this.#store(position, { ...point, first, path: logPath(history, first, point) }, digest, content);
      position.end = end;
      position.objects++;
      this.learn({ history, index });
    }
  }

  async *#blocks(first: number, last: number): AsyncGenerator<readonly Entry[]> {
    for (let from = first; from <= last; ) {
      const entries = await this.#context.ownLog.read(from, last);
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
    const { env, log, observer } = this.#context.replica;
    const { end, history } = position;
    // The next round lists the archive first, which costs less than a base while the archive is away.
    this.position = undefined;
    if (env.now() < this.#basePause.until)
      throw new Error(this.#context.problems.get("round") ?? "the last upload of a base has failed");
    const base = this.#openBase(position);
    this.#restartIndex = base.point.index;
    await this.#uploadBase(position, base, position.surveyedIndex > 0 || end !== undefined).finally(() => {
      this.#restartIndex = undefined;
    });
    // The next survey records that a new history has begun.
    this.position = end === undefined ? { ...position, surveyedAt: Number.NEGATIVE_INFINITY } : position;
    this.learn({ history, index: base.point.index });
    if (end === undefined) return;
    observer.archiveGaps++;
    const fields = { "after-revision": end.revision, "before-revision": base.point.revision };
    log.warn(fields, "the archive has a gap, because the log of this member did not reach back to its end");
  }

  #isBaseDue({ bases, objects }: Position): boolean {
    const { clock, isCorrupt, problems, replica, settings } = this.#context;
    const { env, machine, backend } = replica;
    const base = bases.at(-1);
    if (base === undefined || this.background !== undefined || isCorrupt()) return false;
    if (problems.get("round") !== undefined || env.now() < this.#basePause.until) return false;
    // Nothing is pruned before a base without a seal, and the key of a former recipient may be lost.
    if (this.neededBase || base.seal?.keys !== this.#keys) return true;
    if (base.index >= machine.appliedIndex) return false;
    const { bytes, at } = this.#sinceBase;
    const isOld =
      Math.max(clock.time() - base.time, env.now() - at) >= Math.min(BASE_EVERY_MS, settings.retentionMs / 2);
    return isOld || objects >= BASE_AFTER_OBJECTS || bytes >= Math.max(BASE_AFTER_BYTES, 2 * backend.inUseBytes);
  }

  #openBase({ bases, end }: Position): OpenBase {
    const { clock, databases, isCorrupt, marks, replica, signal } = this.#context;
    if (isCorrupt()) throw new Error("the store of this member differs from the others, so it is no base");
    const index = marks.close();
    let time = clock.time();
    if (end !== undefined && end.time - time <= 2 * CLOCK_TOLERANCE_MS) time = Math.max(time, end.time);
    // Of two bases with one index, the newer one must be listed last.
    for (const twin of bases) if (twin.index === index) time = Math.max(time, twin.time + 1);
    // This takes its snapshot of the store before it first waits.
    const file = databases.open(signal);
    // The upload reports an error.
    file.catch(() => undefined);
    return { point: { index, revision: replica.machine.mvcc.currentRevision, time }, file };
  }

  async #uploadBase(position: Position, { point, file }: OpenBase, followsGap: boolean): Promise<void> {
    const { archive, ownLog, problems, replica, settings } = this.#context;
    const { env, log } = replica;
    try {
      await closing(await file, async (open) => {
        const { fingerprint, digest } = await ownLog.identify(point.index);
        const path = basePath(position.history, { ...point, fingerprint }, followsGap);
        const base = await this.#store(position, { ...point, fingerprint, followsGap, path }, digest, bytesOf(open));
        position.bases = [...position.bases, base];
        position.objects = 0;
        // The log before the base may be pruned.
        if (base.index >= (position.end?.index ?? 0)) position.end = base;
      });
    } catch (error) {
      const ms = Math.min(LONGEST_BASE_PAUSE_MS, 2 * this.#basePause.ms || settings.intervalMs);
      this.#basePause = { ms, until: env.now() + ms };
      throw error;
    }
    if (this.position !== position) this.position = undefined;
    if (followsGap || this.neededBase === "plain") this.neededBase = undefined;
    problems.set("base", undefined);
    this.#basePause = { ms: 0, until: 0 };
    this.#sinceBase = { index: point.index, bytes: 0, at: env.now() };
    log.info({ archive: archive.url, "history-id": position.history, revision: point.revision }, "archived a base");
  }
}

async function* bytesOf(file: DatabaseFile): AsyncGenerator<Uint8Array> {
  for (let piece = await file.next(); piece !== undefined; piece = await file.next()) yield piece.bytes;
}
