import type { KeyEvent } from "../../storage/mvcc/mvcc.ts";
import type { Selection } from "./batches.ts";
import type { RangeSet } from "./range-set.ts";

/** Finds the watchers that a large revision may concern, without keeping its events. */
export class Audience<Watcher extends Selection> {
  readonly #watchers: RangeSet<Watcher>;
  readonly #groups = new Set<ReadonlySet<Watcher>>();
  /** Set if so many ranges overlap that the search would take too long. */
  #isEveryone = false;
  #hasPuts = false;
  #hasDeletes = false;

  constructor(watchers: RangeSet<Watcher>) {
    this.#watchers = watchers;
  }

  addEvents(events: readonly KeyEvent[], maxWork: number): void {
    let work = 0;
    const add = (group: ReadonlySet<Watcher>): void => {
      this.#groups.add(group);
      this.#isEveryone ||= ++work > maxWork;
    };
    for (const { type, key } of events) {
      if (type === "put") this.#hasPuts = true;
      else this.#hasDeletes = true;
      if (!this.#isEveryone) this.#watchers.visitGroups(key, add);
    }
  }

  /** For a watcher that joins the set when some events have passed already. */
  addLatecomer({ range }: Watcher): void {
    const group = this.#watchers.groupOf(range);
    if (group?.size === 1) this.#groups.add(group);
  }

  /** The visitor must not change the set. */
  visit(revision: number, visitor: (watcher: Watcher) => void): void {
    for (const group of this.#isEveryone ? this.#watchers.groups() : this.#groups) {
      for (const watcher of group) {
        const passesFilters = (this.#hasPuts && !watcher.noPut) || (this.#hasDeletes && !watcher.noDelete);
        if (passesFilters && watcher.next <= revision) visitor(watcher);
      }
    }
  }
}
