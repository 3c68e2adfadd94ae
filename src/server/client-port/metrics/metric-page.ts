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

const NO_LABELS: Labels = {};
/** Most lines of a page have the same labels each time. */
const labelTexts = new WeakMap<Labels, string>();

/** Metrics whose values are read when a page of them is requested. */
export class MetricPage {
  readonly #metrics: { readonly head: string; readonly lines: () => string }[] = [];

  /** A value that can decrease. As in etcd, some of these have names that end in _total. */
  gauge(name: string, help: string, read: Read<number>): void {
    this.#add("gauge", name, help, () => linesOf(name, read()));
  }

  counter(name: string, help: string, read: Read<number>): void {
    this.#add("counter", name, help, () => linesOf(name, read()));
  }

  histogram(name: string, help: string, read: Read<Distribution>): void {
    this.#add("histogram", name, help, () => {
      const found = read();
      return Array.from("bounds" in found ? [{ value: found }] : found, (sample) => bucketsOf(name, sample)).join("");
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

  /** Returns the page in the text format of Prometheus. prom-client takes several times as long for it. */
  text(): string {
    return this.#metrics.map(({ head, lines }) => head + lines()).join("\n");
  }

  #add(type: string, name: string, help: string, lines: () => string): void {
    this.#metrics.push({ head: `# HELP ${name} ${escaped(help)}\n# TYPE ${name} ${type}\n`, lines });
  }
}

function linesOf(name: string, found: number | Iterable<Sample>): string {
  if (typeof found === "number") return lineOf(name, "", found);
  let text = "";
  for (const { labels = NO_LABELS, value } of found) text += lineOf(name, textOf(labels), value);
  return text;
}

/** Each bucket of the text format also contains the values of those before it. */
function bucketsOf(name: string, { labels = NO_LABELS, value }: DistributionSample): string {
  const { bounds, counts, count, sum } = value;
  const shared = textOf(labels);
  const bucket = (le: number | string, total: number): string =>
    lineOf(`${name}_bucket`, `le="${le}"${shared && `,${shared}`}`, total);
  let total = 0;
  let text = "";
  for (const [i, bound] of bounds.entries()) {
    total += counts[i] as number;
    text += bucket(bound, total);
  }
  return text + bucket("+Inf", count) + lineOf(`${name}_sum`, shared, sum) + lineOf(`${name}_count`, shared, count);
}

function lineOf(name: string, labels: string, value: number): string {
  const number = value === Infinity ? "+Inf" : value === -Infinity ? "-Inf" : value;
  return labels === "" ? `${name} ${number}\n` : `${name}{${labels}} ${number}\n`;
}

function textOf(labels: Labels): string {
  const known = labelTexts.get(labels);
  if (known !== undefined) return known;
  const text = Object.entries(labels)
    .map(([name, value]) => `${name}="${escaped(value).replaceAll('"', '\\"')}"`)
    .join(",");
  labelTexts.set(labels, text);
  return text;
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}
