import type { KeyEvent } from "../../../storage/mvcc/mvcc.ts";
import type { Selection } from "./batches.ts";
import type { RangeSet } from "./range-set.ts";

/** Finds the watchers that a revision may concern, without keeping its events. */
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

  addEvents(events: readonly KeyEvent[], maxMatches: number): void {
    let matches = 0;
    const add = (group: ReadonlySet<Watcher>): boolean => {
      this.#groups.add(group);
      return ++matches <= maxMatches;
    };
    for (const { type, key } of events) {
      if (type === "put") this.#hasPuts = true;
      else this.#hasDeletes = true;
      this.#isEveryone ||= !this.#watchers.visitGroups(key, add);
    }
  }

  /** For a watcher that joins the set when some events have passed already. */
  addLatecomer({ range }: Watcher): void {
    const group = this.#watchers.groupOf(range);
    if (group?.size === 1) this.#groups.add(group);
  }

  /** The groups with all watchers that may be concerned. Undefined if any watcher may be. */
  get groups(): Iterable<Iterable<Watcher>> | undefined {
    return this.#isEveryone ? undefined : this.#groups;
  }

  passesFilters({ noPut, noDelete }: Watcher): boolean {
    return (this.#hasPuts && !noPut) || (this.#hasDeletes && !noDelete);
  }

  mayInclude(watcher: Watcher): boolean {
    const group = this.#watchers.groupOf(watcher.range);
    return this.passesFilters(watcher) && (this.#isEveryone || (group !== undefined && this.#groups.has(group)));
  }
}
