/** The map from time to index, and the hashes with which a replay is checked. */
import { crc32c } from "../../../storage/crc32c.ts";
import type { KeyEvent } from "../../../storage/mvcc/mvcc.ts";
import type { Applied } from "../state/machine.ts";

/** The entries after `after`, up to `index`. A member has applied them within one second of its clock. */
export interface Mark {
  readonly after: number;
  readonly index: number;
  /** The revision after the last entry. */
  readonly revision: number;
  /** The entries were committed between these times. They are far apart if the member was catching up. */
  readonly earliest: number;
  readonly latest: number;
  /** The sum of the hashes of the entries (`EffectHasher`). Null if the member has applied them before its start. */
  readonly hash: number | null;
}

/** Clocks that differ by less count as equal. */
export const CLOCK_TOLERANCE_MS = 1_500;

export const MAX_MARK_ENTRIES = 1 << 16;
const MAX_MARK_BYTES = 4 << 20;
/** More than a day. The times of older entries are then unknown. */
const MAX_MARKS = 100_000;

/** Hashes all that each entry has changed in keys, leases and permissions. The result does not depend on its slices. */
export class EffectHasher {
  /** The hash of the events that slices of the unfinished entry have returned. */
  #earlier: number | undefined;

  /** An entry that changes keys leaves `authRevision` as it is. */
  add(events: readonly KeyEvent[], authRevision: number): void {
    const [first] = events;
    if (first !== undefined) this.#earlier = this.#withEvents(first.revision.main, authRevision, events);
  }

  /** `authRevision` is that after the entry. */
  finish({ revision, events, leases }: Applied, authRevision: number): number {
    let hash = this.#withEvents(revision, authRevision, events);
    this.#earlier = undefined;
    for (const { id } of leases) hash = mixed(hash, Number(BigInt.asIntN(32, id)));
    return hash | 0;
  }

  #withEvents(revision: number, authRevision: number, events: readonly KeyEvent[]): number {
    let hash = this.#earlier ?? mixed(mixed(0, revision), authRevision);
    for (const event of events) {
      if (event.type === "put") {
        hash = crc32c(event.kv, hash >>> 0);
        continue;
      }
      // The pair of a delete is encoded only when it is read.
      const { key } = event;
      for (let at = 0; at < key.length; at++) hash = mixed(hash, key.charCodeAt(at));
    }
    return hash;
  }
}

const mixed = (hash: number, value: number): number => Math.imul(hash ^ value, 0x01000193);

type Kept = { -readonly [Field in keyof Mark]: Mark[Field] } & {
  bytes: number;
  /** When its first entry was applied (env.now()). */
  readonly appliedAt: number;
};

/** The marks of the applied entries that are not in the archive yet, and always the last mark. */
export class Marks {
  readonly #marks: Kept[];
  /** The last mark, while it takes more entries. */
  #open: Kept | undefined;
  #isOpenLate = false;

  constructor(index: number, revision: number, time: number, now: number) {
    this.#marks = [{ after: 0, index, revision, earliest: 0, latest: time, hash: null, bytes: 0, appliedAt: now }];
  }

  get #last(): Kept {
    return this.#marks.at(-1) as Kept;
  }

  /** The entry was committed between `earliest` and `time`. */
  add({ index, revision }: Applied, hash: number, bytes: number, earliest: number, time: number, now: number): void {
    if (index <= this.#last.index) return;
    const isLate = earliest < time;
    let open = this.#open;
    if (open === undefined || isLate !== this.#isOpenLate || !hasRoom(open, time)) {
      open = { after: index - 1, index, revision, earliest, latest: time, hash: 0, bytes: 0, appliedAt: now };
      this.#open = open;
      this.#isOpenLate = isLate;
      if (this.#marks.push(open) > MAX_MARKS) this.#marks.splice(1, MAX_MARKS >> 4);
    }
    open.index = index;
    open.revision = revision;
    open.latest = time;
    open.hash = ((open.hash as number) + hash) | 0;
    open.bytes += bytes;
  }

  /** Ends the last mark, and returns its index. */
  close(): number {
    this.#open = undefined;
    return this.#last.index;
  }

  /**
   * Returns the marks of an object that begins after `index`, ends at `through` or before, and has about `maxBytes`. There is at
   * least one if `through` is the result of `close`, and greater than `index`. Their times do not go below `time`, unless
   * the clock was set back. Such a mark gets an object of its own, so that the names in the archive show the step.
   */
  following(index: number, time: number, through: number, maxBytes: number): Mark[] {
    const marks: Mark[] = [];
    let [room, previous, latest] = [maxBytes, index, time];
    for (const { bytes, appliedAt: _, ...mark } of this.#marks) {
      if (mark.index <= index) continue;
      if (mark.index > through || room <= 0) break;
      const isSetBack = mark.latest < latest - 2 * CLOCK_TOLERANCE_MS;
      if (isSetBack && marks.length > 0) break;
      latest = isSetBack ? mark.latest : Math.max(latest, mark.latest);
      // Entries without a mark of their own count for the next one.
      marks.push({ ...mark, latest, earliest: mark.after > previous ? 0 : mark.earliest });
      previous = mark.index;
      room = isSetBack ? 0 : room - bytes;
    }
    return marks;
  }

  /** Corrects the times of the entries that were applied since `now`. */
  shift(now: number, ms: number): void {
    this.close();
    for (const mark of this.#marks.filter(({ appliedAt }) => appliedAt >= now)) {
      mark.earliest &&= mark.earliest + ms;
      mark.latest += ms;
    }
  }

  /** When the first entry after `index` was applied. Undefined if there is none. */
  appliedAt(index: number): number | undefined {
    return this.#marks.find((mark) => mark.index > index)?.appliedAt;
  }

  forget(through: number): void {
    const first = this.#marks.findIndex(({ index }) => index > through);
    this.#marks.splice(0, first < 0 ? this.#marks.length - 1 : first);
  }
}

function hasRoom({ after, index, latest, bytes }: Kept, time: number): boolean {
  const isSameSecond = Math.ceil(time / 1_000) === Math.ceil(latest / 1_000);
  return isSameSecond && index - after < MAX_MARK_ENTRIES && bytes < MAX_MARK_BYTES;
}
