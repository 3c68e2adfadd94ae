import type { LogEntry } from "../history.ts";

/** The log of a member, according to the probes. Entries up to `base` are replaced by a snapshot. */
export class MemberLog {
  #base = 0;
  #entries: LogEntry[] = [];

  get lastIndex(): number {
    return this.#base + this.#entries.length;
  }

  /** The lowest index that `at` knows. */
  get firstIndex(): number {
    return this.#base + 1;
  }

  at(index: number): LogEntry | undefined {
    return this.#entries[index - this.#base - 1];
  }

  /** Replaces everything from the first entry on. If there would be a gap before it, replaces the whole log and returns false. */
  append(entries: readonly LogEntry[]): boolean {
    const [first] = entries;
    if (first === undefined) return true;
    const fits = first.index <= this.lastIndex + 1 && first.index > this.#base;
    if (!fits) this.#base = first.index - 1;
    this.#entries.length = first.index - this.#base - 1;
    for (const entry of entries) this.#entries.push(entry);
    return fits;
  }

  /** Replaces the whole log. */
  reset(base: number, entries: readonly LogEntry[]): void {
    this.#base = base;
    this.#entries = [...entries];
  }
}
