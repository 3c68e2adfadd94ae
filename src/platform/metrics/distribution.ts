/** Counts observed values by size, like a histogram of Prometheus. Observing a value allocates nothing. */
export class Distribution {
  /** The upper bounds of the buckets, ascending. Values above the last one are only in `count`. */
  readonly bounds: readonly number[];
  /** The number of values in each bucket, without those in the buckets before it. */
  readonly counts: number[];
  count = 0;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = bounds.map(() => 0);
  }

  observe(value: number): void {
    const { bounds, counts } = this;
    this.count++;
    this.sum += value;
    for (let i = 0; i < bounds.length; i++) {
      if (value > (bounds[i] as number)) continue;
      counts[i] = (counts[i] as number) + 1;
      return;
    }
  }
}

/** A distribution with `count` buckets, each twice as wide as the one before it. */
export function doubling(first: number, count: number): Distribution {
  return new Distribution(Array.from({ length: count }, (_, i) => Number((first * 2 ** i).toPrecision(12))));
}
