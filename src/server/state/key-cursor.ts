import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";

/** Walks through a range in steps, and holds only the bounds of the rest. The revision must be pinned between two steps. */
export class KeyCursor {
  isDone = false;
  readonly #mvcc: Mvcc;
  readonly #revision: number;
  readonly #isBackwards: boolean;
  #from: string;
  /** Has the meaning of `rangeEnd`. */
  #end: string;

  constructor(
    mvcc: Mvcc,
    { key, rangeEnd }: { readonly key: string; readonly rangeEnd: string },
    revision: number,
    isBackwards = false,
  ) {
    this.#mvcc = mvcc;
    this.#revision = revision;
    this.#isBackwards = isBackwards;
    this.#from = key;
    this.#end = rangeEnd;
  }

  /** Visits up to `maxEntries` keys of the index. If the visitor returns false, the next step begins after its key. */
  visit(maxEntries: number, visitor: (version: KeyVersion) => boolean): void {
    if (this.#end === "") {
      this.#continueFrom(this.#mvcc.visit(this.#from, "", this.#revision, visitor));
      return;
    }
    let last: string | undefined;
    const untilStopped = (version: KeyVersion): boolean => {
      if (visitor(version)) return true;
      last = version.key;
      return false;
    };
    if (this.#isBackwards) {
      const before = this.#end === "\0" ? undefined : this.#end;
      const next = this.#mvcc.visitBackwards(this.#from, before, this.#revision, untilStopped, maxEntries);
      this.#continueBefore(last ?? next);
    } else {
      const next = this.#mvcc.visit(this.#from, this.#end, this.#revision, untilStopped, maxEntries);
      this.#continueFrom(last === undefined ? next : `${last}\0`);
    }
  }

  /** Counts the rest, or a part if that needs a look at more than `maxEntries` keys. No `visit` may follow. */
  count(maxEntries: number): number {
    const { count, next } = this.#mvcc.countSlice(this.#from, this.#end, this.#revision, maxEntries);
    this.#continueFrom(next);
    return count;
  }

  #continueFrom(key: string | undefined): void {
    if (key === undefined) this.isDone = true;
    else this.#from = key;
  }

  #continueBefore(key: string | undefined): void {
    if (key === undefined || key <= this.#from) this.isDone = true;
    // As an end, "\0" would mean all keys. Only the empty key is below it.
    else this.#end = key === "\0" ? "" : key;
  }
}
