import type { MemberProcess } from "./cluster.ts";

export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The metrics of a member, by name. */
export type Metrics = ReadonlyMap<string, readonly Series[]>;

export async function metricsOf({ endpoint }: Pick<MemberProcess, "endpoint">): Promise<Metrics> {
  const response = await fetch(`http://${endpoint}/metrics`);
  if (response.status !== 200) throw new Error(`/metrics answered ${response.status}`);
  return parseMetrics(await response.text());
}

/** What a query relies on besides the name. */
export interface MetricForm {
  readonly type: string;
  readonly labels: readonly string[];
  readonly buckets: readonly number[];
}

/** The forms of all metrics of a member that have a series. */
export async function metricForms({ endpoint }: Pick<MemberProcess, "endpoint">): Promise<Map<string, MetricForm>> {
  const text = await (await fetch(`http://${endpoint}/metrics`)).text();
  const metrics = parseMetrics(text);
  const forms = new Map<string, MetricForm>();
  for (const [, name = "", type = ""] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    const series = metrics.get(type === "histogram" ? `${name}_bucket` : name);
    if (series === undefined) continue;
    const labels = new Set(series.flatMap((each) => Object.keys(each.labels)));
    const buckets = labels.delete("le") ? new Set(series.map(({ labels: { le = "" } }) => numberOf(le))) : [];
    forms.set(name, { type, labels: [...labels].sort(), buckets: [...buckets] });
  }
  return forms;
}

/** Parses the text format of Prometheus. Throws an error if a line is malformed or a series is there twice. */
export function parseMetrics(text: string): Metrics {
  const metrics = new Map<string, Series[]>();
  const seen = new Set<string>();
  for (const line of text.split("\n")) {
    if (line === "" || line.startsWith("#")) continue;
    const [, key = "", name = "", labels = "", value = ""] =
      /^(([a-zA-Z_:][\w:]*)(?:\{(.*)\})?) (\S+)$/.exec(line) ?? [];
    if (name === "" || Number.isNaN(numberOf(value))) throw new Error(`a malformed line: ${line}`);
    if (seen.has(key)) throw new Error(`twice on the page: ${key}`);
    seen.add(key);
    const series = { labels: labelsOf(labels), value: numberOf(value) };
    const others = metrics.get(name);
    if (others === undefined) metrics.set(name, [series]);
    else others.push(series);
  }
  return metrics;
}

/** The sum of all series with these labels. 0 if there is none. */
export function sumOf(metrics: Metrics, name: string, labels: Readonly<Record<string, string>> = {}): number {
  const wanted = Object.entries(labels);
  let sum = 0;
  for (const series of metrics.get(name) ?? []) {
    if (wanted.every(([label, value]) => series.labels[label] === value)) sum += series.value;
  }
  return sum;
}

function numberOf(text: string): number {
  return Number(text.replace("Inf", "Infinity"));
}

function labelsOf(text: string): Record<string, string> {
  const pairs = [...text.matchAll(/(\w+)="((?:[^"\\]|\\.)*)",?/g)];
  return Object.fromEntries(pairs.map(([, name = "", value = ""]) => [name, value]));
}
