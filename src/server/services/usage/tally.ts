import { type Amounts, addAmounts, loadOf, parentOf } from "../../../api/usage.ts";

export class Row implements Amounts {
  readonly path: string;
  requests = 0;
  receivedBytes = 0;
  sentBytes = 0;
  timeMs = 0;
  delayMs = 0;
  watches = 0;
  leases = 0;
  method = "";
  prefix = "";
  /** The row has left its tally. */
  isFolded = false;
  #lead = 0;

  constructor(path: string) {
    this.path = path;
  }

  /** Finds the typical call with the majority vote of Boyer and Moore. */
  vote(method: string, prefix: string, load: number): void {
    this.#lead += method === this.method && prefix === this.prefix ? load : -load;
    if (this.#lead >= 0) return;
    this.#lead = -this.#lead;
    this.method = method;
    this.prefix = prefix;
  }

  absorb(other: Row): void {
    addAmounts(this, other);
    this.vote(other.method, other.prefix, other.#lead || Number.MIN_VALUE);
  }
}

/**
 * Sums by path, in a limited number of rows. When it is full, light rows are folded into their parents. So the total stays
 * exact, and thousands of short connections add up to one heavy host.
 */
export class Tally {
  readonly rows = new Map<string, Row>();
  readonly #separator: string;
  readonly #maxRows: number;

  constructor(separator: string, maxRows: number) {
    this.#separator = separator;
    this.#maxRows = maxRows;
  }

  /** The next call may fold the returned row. */
  rowOf(path: string): Row {
    if (this.rows.size >= this.#maxRows) this.shrinkTo(this.#maxRows / 2);
    return this.#rowOf(path);
  }

  shrinkTo(count: number): void {
    // A round may add as many parents as it removes rows, but their paths are shorter.
    while (this.rows.size > count) {
      const rows = [...this.rows.values()].filter(({ path }) => path !== "");
      // Sorting numbers is much faster than sorting the rows.
      const limit = new Float64Array(rows.map(loadOf)).sort().at(-Math.ceil(0.75 * count)) as number;
      const light = rows.filter((row) => loadOf(row) <= limit);
      for (const row of light) {
        row.isFolded = true;
        this.rows.delete(row.path);
      }
      for (const row of light) this.#rowOf(parentOf(row.path, this.#separator)).absorb(row);
    }
  }

  #rowOf(path: string): Row {
    let row = this.rows.get(path);
    if (row === undefined) {
      // A copy, because a slice of a string keeps the whole key in memory.
      row = new Row(Buffer.from(path, "latin1").toString("latin1"));
      this.rows.set(row.path, row);
    }
    return row;
  }
}
