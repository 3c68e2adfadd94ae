import { writeOnce } from "../disk/disk.ts";
import { slices } from "../row-slices.ts";
import { latin1 } from "../schema.ts";
import { DamageError, isDiskFull } from "./errors.ts";
import { indexNameOf } from "./index-file.ts";
import { asideNameOf, keyNameOf } from "./key-file.ts";
import { bytesOfRecord, Segment, type SegmentState, Segments } from "./segment.ts";
import type { FileSettings } from "./segment-file.ts";
import { rangeOf } from "./segment-walk.ts";
import type { Changes, Table } from "./table.ts";
import { copyTail, findUncommitted, type Uncommitted } from "./uncommitted.ts";

export interface SegmentSettings extends FileSettings {
  /** The size at which a segment of a small store is full. */
  readonly segmentBytes: number;
  /** A store whose files have this size uses its key files, and so leaves the check of its values to reads and the scrub. */
  readonly largeBytes: number;
}

/** The rows of the table with the records of the segments. The name of the file follows. */
export const RECORDS = "segments/";
const NAME = /^\d+\.(seg|idx|key|key\.old)$/;
/**
 * A segment of a large store is full at this share of the store. So 32 GiB take fewer than 100 open files, and a rewrite needs no
 * more free space than this share.
 */
const FULL_SHARE = 1 / 16;
/** Rows that a rewrite copies in one turn of the event loop. */
const REWRITTEN_ROWS = 500;

/** Whether this is the name of a segment, or of its index or key file. */
export function isSegmentName(name: string): boolean {
  return NAME.test(name);
}

/** A copy of some consecutive segments without their dropped rows. */
export interface Rewritten {
  /** The states that were copied. */
  readonly states: readonly SegmentState[];
  readonly copy: Segments;
}

/** The segment files of a store. Only the table says which of them count, and up to which length. */
export class SegmentSet {
  readonly segments: Segments;
  /** The segments of a transfer that broke off. The next transfer may continue them, and the first flush removes the others. */
  readonly interrupted: Segment[] = [];
  readonly #settings: SegmentSettings;
  readonly #table: Table;
  #lastNumber = 0;
  /** Files that the table did not list at the start. The first flush or rewrite removes them, unless they are kept. */
  #unlisted: string[] = [];
  /** The tails that must stay until the store has their revisions again. */
  #kept: Uncommitted[] = [];
  #copyingTails: Promise<void> | undefined;
  /** Segments that were replaced, but are still read. */
  readonly #retired = new Set<Segment>();
  /** The result of `rewrite`, until it replaces its originals or is removed. */
  #copy: Segments | undefined;
  /** The size of the files that the table lists. */
  bytes = 0;

  constructor(settings: SegmentSettings, table: Table) {
    this.#settings = settings;
    this.#table = table;
    this.segments = this.#newSegments();
  }

  #newSegments(settings = this.#settings): Segments {
    const create = (): Segment => new Segment(settings, this.#newName());
    return new Segments(create, () => this.#fullSize);
  }

  #newName(): string {
    return `${String(++this.#lastNumber).padStart(6, "0")}.seg`;
  }

  get #fullSize(): number {
    return Math.max(this.#settings.segmentBytes, FULL_SHARE * sum(this.segments.all, ({ size }) => size));
  }

  get isLarge(): boolean {
    return this.bytes >= this.#settings.largeBytes;
  }

  /** Reads and checks all files, except the blocks that the key files of a large store describe. Rejects with DamageError. */
  async open(): Promise<void> {
    const { disk, directory } = this.#settings;
    const names = (await disk.list(directory)).filter(isSegmentName);
    if (this.#table.isNew && names.length > 0) throw new DamageError("it has segments, but its table is empty");
    const records = new Map(await this.#table.copy().range(RECORDS, "", undefined, Number.POSITIVE_INFINITY));
    const { all } = this.segments;
    this.bytes = sum([...records.values()], (record) => bytesOfRecord(Buffer.from(record)));
    for (const [name, record] of records) {
      const hasKeyFile = names.includes(keyNameOf(name));
      const open = (usesKeyFile: boolean): Promise<void> => {
        const segment = new Segment(this.#settings, name);
        all.push(segment);
        segment.file.keyFile.mayExist = hasKeyFile;
        segment.file.keyFile.mayBeAside = names.includes(asideNameOf(name));
        return segment.open(Buffer.from(record), usesKeyFile);
      };
      try {
        await open(hasKeyFile && this.isLarge);
      } catch (error) {
        // The key file may describe blocks that a crash has undone, and that later ones have replaced.
        if (!(error instanceof DamageError && hasKeyFile && this.isLarge)) throw error;
        await all.pop()?.file.close();
        await open(false);
      }
    }
    all.sort((a, b) => a.index.compare(0, b.index.main(0), b.index.change(0)));
    const listed = new Set(
      [...records.keys()].flatMap((name) => [name, indexNameOf(name), keyNameOf(name), asideNameOf(name)]),
    );
    this.#unlisted = names.filter((name) => !listed.has(name));
    this.#lastNumber = Math.max(0, ...names.map(numberOf));
  }

  /** See Integrity.keepUncommitted. */
  async keepUncommitted(above: number): Promise<number | undefined> {
    const { disk, directory } = this.#settings;
    const tails = [
      ...this.segments.all.map(({ file }) => ({ name: file.name, offset: file.bytes })),
      ...this.#unlisted.filter((name) => name.endsWith(".seg")).map((name) => ({ name, offset: 0 })),
    ];
    this.#kept = await findUncommitted(disk, directory, tails, above);
    return this.#kept.length === 0 ? undefined : Math.max(...this.#kept.map(({ revision }) => revision));
  }

  /** Completes the key files of a large store, for as long as `goesOn`. */
  async completeKeyFiles(goesOn: () => Promise<boolean>): Promise<void> {
    const next = () => this.segments.all.find(({ file }) => file.isKeyFileBehind);
    while (this.isLarge && next() !== undefined && (await goesOn())) {
      const segment = next();
      if (segment === undefined) return;
      this.retain([segment]);
      await segment.file.extendKeyFile().finally(() => this.release([segment]));
    }
  }

  get retiredBytes(): number {
    return sum([...this.#retired], ({ file }) => file.bytes);
  }

  get droppedBytes(): number {
    const { all } = this.segments;
    // Until a rewrite is committed, `bytes` has the sizes of its originals.
    const replaced = Math.max(0, this.bytes - sum(all, ({ file }) => file.bytes));
    return replaced + Math.ceil(sum(all, ({ file, droppedShare }) => file.bytes * droppedShare));
  }

  /**
   * A flush: makes the rows of these states durable, and then commits them with `changes`. After a crash in between, the table
   * has the old lengths. The bytes after them are ignored, and the Raft log has their entries.
   *
   * `written` may have further rows, of an unfinished entry. They go into blocks of their own, after the committed lengths.
   */
  async commit(states: readonly SegmentState[], changes: Changes, written = states): Promise<void> {
    await this.#writeAndSync(states);
    await this.#commitLengths(states, changes);
    for (const { segment, rows } of written) {
      if (rows === segment.file.rows) continue;
      await segment.write(rows);
      // Pages that are not synced count against the memory limit of a container.
      await segment.file.sync();
    }
  }

  async #writeAndSync(states: readonly SegmentState[]): Promise<void> {
    const { disk, directory } = this.#settings;
    await this.#removeUnlisted();
    for (const { segment, rows } of states) {
      if (rows === segment.committed.rows) continue;
      await segment.write(rows);
      await segment.file.sync();
    }
    if (states.some(({ segment }) => segment.committed.rows === 0)) await disk.syncDirectory(directory);
  }

  /** Precedes each write. */
  async #removeUnlisted(): Promise<void> {
    const { disk, directory } = this.#settings;
    for (const { file } of this.interrupted.splice(0)) await file.remove();
    if (this.#kept.length > 0) await this.#updateKept();
    const isKept = (name: string): boolean => this.#kept.some((tail) => numberOf(tail.name) === numberOf(name));
    const removed = this.#unlisted.filter((name) => !isKept(name));
    this.#unlisted = this.#unlisted.filter(isKept);
    for (const name of removed) await disk.remove(`${directory}/${name}`);
  }

  /** Gives up the tails whose revisions the store has again. Copies the others if a flush or a rewrite could destroy them. */
  async #updateKept(): Promise<void> {
    const index = this.segments.all.at(-1)?.index;
    const last = index === undefined ? 0 : index.main(index.count - 1);
    // A flush and a rewrite can run at the same time.
    this.#copyingTails ??= this.#copyTails(last).finally(() => {
      this.#copyingTails = undefined;
    });
    await this.#copyingTails;
    this.#kept = this.#kept.filter(({ revision }) => revision > last);
  }

  async #copyTails(above: number): Promise<void> {
    const { disk, directory } = this.#settings;
    for (const tail of this.#kept.filter(({ offset, revision }) => offset > 0 && revision > above)) {
      const name = this.#newName();
      await copyTail(disk, directory, tail, name);
      this.#unlisted.push(name);
      this.#kept = this.#kept.map((each) => (each === tail ? { ...tail, name, offset: 0 } : each));
    }
  }

  /** The commit: one synced batch of the table has the changes and the new length of each segment. */
  async #commitLengths(states: readonly SegmentState[], changes: Changes): Promise<void> {
    for (const state of states) changes.set(RECORDS + state.segment.file.name, latin1(state.segment.record(state)));
    await this.#table.write(changes, this.#settings.repeatWrite);
    for (const state of states) state.segment.committed = state;
    this.bytes = sum(this.segments.all, ({ file }) => file.bytes);
  }

  /**
   * Seals the segments that are damaged, or in which dropped rows have at least this share, and returns them in groups that fit into
   * one segment. Small neighbours join a group, so that their number does not grow. A segment with lost rows cannot be copied.
   */
  sealGroups(minShare: number): Segment[][] {
    const fullSize = this.#fullSize;
    const isDue = ({ isDamaged, droppedShare }: Segment): boolean =>
      isDamaged || (droppedShare > 0 && droppedShare >= minShare);
    const keptSize = ({ size, droppedShare }: Segment): number => size * (1 - droppedShare);
    const groups: Segment[][] = [[]];
    for (const segment of this.segments.all) {
      const isSmall = segment.size < fullSize / 2 && segment !== this.segments.all.at(-1);
      const isIncluded = (isDue(segment) || isSmall) && segment.lostBlocks().length === 0;
      const group = groups.at(-1) as Segment[];
      if (isIncluded && sum([...group, segment], keptSize) <= fullSize) group.push(segment);
      else groups.push(isIncluded ? [segment] : []);
    }
    const due = groups.filter((group) => group.some(isDue));
    for (const segment of due.flat()) segment.seal();
    return due;
  }

  /**
   * Copies the rows of a group to new files, which are durable but not listed. All rows of the group must be committed. It only
   * leaves out rows whose drop is committed too, because a crash would undo the others. Ends if `onSlice` throws.
   */
  async rewrite(group: readonly Segment[], beforeSlice: () => Promise<void>): Promise<Rewritten> {
    const states = group.map(({ committed }) => committed);
    // The copy must not be larger than its originals, which a conversion may have compressed for a small saving.
    const isCompressed = group.some(({ file, size }) => file.bytes < size);
    // A copy that waited for room would keep that room from the flushes.
    const copy = this.#newSegments({
      ...this.#settings,
      repeatWrite: writeOnce,
      ...(isCompressed && { minSaving: 0 }),
    });
    const source = {
      range: (_: unknown, from: string, to: string | undefined, limit: number) => rangeOf(states, from, to, limit),
    };
    try {
      await this.#removeUnlisted();
      let unwritten = 0;
      for await (const rows of slices(source, "key", undefined, REWRITTEN_ROWS)) {
        await beforeSlice();
        for (const [key, value] of rows) copy.append(key, value);
        unwritten += sum(rows, ([, value]) => value.length);
        if (unwritten < this.#settings.writeBytes) continue;
        for (const { segment, rows: count } of copy.changes()) await segment.write(count);
        unwritten = 0;
      }
      await this.#writeAndSync(copy.changes());
      for (const segment of copy.all) segment.seal();
      this.#copy = copy;
      return { states, copy };
    } catch (error) {
      // A full disk needs the space. Remaining files are unlisted at the next start.
      await Promise.allSettled(copy.all.map(({ file }) => file.remove()));
      throw error;
    }
  }

  get hasCopy(): boolean {
    return this.#copy !== undefined;
  }

  async removeCopy(): Promise<void> {
    const segments = this.#copy?.all ?? [];
    this.#copy = undefined;
    await Promise.all(segments.map(({ file }) => file.remove()));
  }

  /** A finished copy waits for the running flush. So it must give up its room if that flush finds the disk full. */
  async writeBeforeCopy<T>(write: () => Promise<T>): Promise<T> {
    try {
      return await write();
    } catch (error) {
      if (isDiskFull(error)) await this.removeCopy();
      throw error;
    }
  }

  /** Puts the copy in the place of its originals at once, and commits that. No other commit may run or wait. */
  async replace({ states, copy }: Rewritten): Promise<void> {
    this.#copy = undefined;
    const repeatDrops = (stateOf: (segment: Segment) => SegmentState): void => {
      for (const { segment, dropped } of states) {
        const { index } = segment;
        stateOf(segment).dropped.visit((row) => copy.drop(index.main(row), index.change(row)), dropped);
      }
    };
    repeatDrops(({ committed }) => committed);
    const committed = copy.changes();
    // These stay staged, as they were.
    repeatDrops(({ state }) => state);
    const originals = states.map(({ segment }) => segment);
    const { all } = this.segments;
    all.splice(all.indexOf(originals[0] as Segment), originals.length, ...copy.all);
    for (const segment of originals) this.#retired.add(segment);
    await this.#commitLengths(committed, new Map(originals.map(({ file }) => [RECORDS + file.name, null])));
    await this.release(originals);
  }

  /** Keeps the files of these segments until `release`. */
  retain(segments: readonly Segment[]): void {
    for (const segment of segments) segment.users++;
  }

  async release(segments: readonly Segment[]): Promise<void> {
    const unused = segments.filter((segment) => --segment.users === 0);
    for (const segment of unused) if (this.#retired.delete(segment)) await segment.file.remove();
  }

  /** The files of retired segments are unlisted at the next start. */
  async close(): Promise<void> {
    const segments = [...this.segments.all, ...this.#retired, ...this.interrupted];
    this.#retired.clear();
    await Promise.all(segments.map(({ file }) => file.close()));
  }
}

function numberOf(name: string): number {
  return Number.parseInt(name, 10);
}

function sum<T>(items: readonly T[], sizeOf: (item: T) => number): number {
  return items.reduce((total, item) => total + sizeOf(item), 0);
}
