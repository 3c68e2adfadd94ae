import { type Metric, Registry } from "prom-client";
import type { Distribution } from "../../../platform/metrics/distribution.ts";

export type Labels = Readonly<Record<string, string>>;

/** One value of a metric. The labels of a metric that is read often should be the same object each time. */
export interface Sample {
  readonly labels?: Labels;
  readonly value: number;
}

export interface DistributionSample {
  readonly labels?: Labels;
  readonly value: Distribution;
}

type Read<T> = () => T | Iterable<{ readonly labels?: Labels; readonly value: T }>;

/** The name and the help text of the metric for each field of `T` that is listed. */
type Fields<T, Value> = { readonly [Key in keyof T as T[Key] extends Value ? Key : never]?: readonly [string, string] };

/** A value as prom-client formats it. */
interface Line extends Sample {
  readonly metricName?: string;
  /** Labels whose text the library keeps for the next time. */
  readonly sharedLabels?: Labels;
}

const NO_LABELS: Labels = {};

/** Metrics whose values are read when a page of them is requested. */
export class MetricPage {
  readonly registry = new Registry();

  /** A value that can decrease. As in etcd, some of these have names that end in _total. */
  gauge(name: string, help: string, read: Read<number>): void {
    this.#add("gauge", name, help, () => linesOf(read()));
  }

  counter(name: string, help: string, read: Read<number>): void {
    this.#add("counter", name, help, () => linesOf(read()));
  }

  histogram(name: string, help: string, read: Read<Distribution>): void {
    this.#add("histogram", name, help, () => {
      const found = read();
      return [...("bounds" in found ? [{ value: found }] : found)].flatMap((sample) => bucketsOf(name, sample));
    });
  }

  /** Adds a metric for each listed field of an object, or of the objects that a function returns. */
  fields<Type extends "gauge" | "counter" | "histogram", T extends object>(
    type: Type,
    source: T | Read<T>,
    fields: NoInfer<Fields<T, Type extends "histogram" ? Distribution : number>>,
  ): void {
    for (const [key, [name, help]] of Object.entries<readonly [string, string]>(fields as never)) {
      this[type](name, help, () => {
        const found = typeof source === "function" ? (source as Read<T>)() : source;
        const samples = Symbol.iterator in found ? [...found] : [{ value: found }];
        return samples.map((sample) => ({ ...sample, value: sample.value[key as keyof T] as never }));
      });
    }
  }

  #add(type: string, name: string, help: string, read: () => readonly Line[]): void {
    const metric = { name, help, type, aggregator: "sum", get: async () => ({ name, help, type, values: read() }) };
    // The library only calls `get`, but its types allow no metrics besides its own classes.
    this.registry.registerMetric(metric as unknown as Metric);
  }
}

function linesOf(found: number | Iterable<Sample>): readonly Line[] {
  if (typeof found === "number") return [{ value: found }];
  return Array.from(found, ({ labels = NO_LABELS, value }) => ({ sharedLabels: labels, value }));
}

/** Each bucket of the text format also contains the values of those before it. */
function bucketsOf(name: string, { labels = NO_LABELS, value }: DistributionSample): readonly Line[] {
  const { bounds, counts, count, sum } = value;
  const bucket = (le: string, total: number): Line => ({
    metricName: `${name}_bucket`,
    labels: { le },
    sharedLabels: labels,
    value: total,
  });
  let total = 0;
  const lines = bounds.map((bound, i) => {
    total += counts[i] as number;
    return bucket(String(bound), total);
  });
  lines.push(bucket("+Inf", count));
  lines.push({ metricName: `${name}_sum`, sharedLabels: labels, value: sum });
  lines.push({ metricName: `${name}_count`, sharedLabels: labels, value: count });
  return lines;
}
