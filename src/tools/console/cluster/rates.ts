import type { Metrics } from "../../cli/connection/metrics.ts";
import type { SurveyedMember } from "../../doctor/survey.ts";

export const SAMPLE_EVERY_MS = 5_000;
const KEPT_MS = 3_600_000;
/** After a longer time between two samples, the machine has slept. */
const GAP_MS = 30_000;
/** These limits also hold if the clock is set back. */
const MOST_POINTS = 800;
const MOST_NOTES = 20;
const PERCENTILE = 0.99;

type Values = readonly (number | null)[];

/** Times are in seconds since 1970, and durations in ms. Each list of values has one for each time; null is a gap. */
export interface History {
  readonly since: number;
  readonly times: readonly number[];
  readonly reads: Values;
  readonly writes: Values;
  readonly members: readonly { readonly name: string; readonly sync: Values; readonly request: Values }[];
  /** The reasons of gaps. */
  readonly notes: readonly { readonly at: number; readonly text: string }[];
}

interface Sample {
  readonly at: number;
  readonly members: readonly Pick<SurveyedMember, "id" | "name" | "isStarted" | "metrics">[];
}

/** For each upper bound in seconds, the number of durations up to it. */
type Histogram = ReadonlyMap<number, number>;

type Counters = ReturnType<typeof countersOf>;

interface Point {
  readonly at: number;
  readonly reads: number | null;
  readonly writes: number | null;
  /** By id. */
  readonly durations: ReadonlyMap<string, { readonly sync: number | null; readonly request: number | null }>;
}

/** Turns samples of counters into the rates and percentiles of the last hour. */
export class Rates {
  readonly #since: number;
  #lastAt: number | undefined;
  /** By id: the members of the last sample. */
  #members: ReadonlyMap<string, { name: string; counters: Counters | undefined }> = new Map();
  #points: Point[] = [];
  #notes: History["notes"] = [];

  constructor(since: number) {
    this.#since = since;
  }

  add({ at, members }: Sample): void {
    const [lastAt, last] = [this.#lastAt, this.#members];
    const started = members.filter(({ isStarted }) => isStarted);
    const now = new Map(
      started.map(({ id, name, metrics }) => [id, { name, counters: metrics && countersOf(metrics) }]),
    );
    [this.#lastAt, this.#members] = [at, now];
    const seconds = (at - (lastAt ?? at)) / 1_000;
    const isContinuous = seconds > 0 && seconds * 1_000 < GAP_MS;
    if (lastAt !== undefined && !isContinuous) this.note(at, "The console has paused, or the clock was set.");
    const pairs = [...now].flatMap(([id, { name, counters: after }]) => {
      const known = last.get(id);
      const before = known?.counters;
      if (after === undefined && (known === undefined || before !== undefined))
        this.note(at, `${name} sends no metrics.`);
      if (after !== undefined && known !== undefined && before === undefined)
        this.note(at, `${name} sends metrics again.`);
      if (before === undefined || after === undefined || !isContinuous) return [];
      if (!hasRestarted(before, after)) return [{ id, before, after }];
      this.note(at, `${name} has restarted.`);
      return [];
    });
    // Every member applies every write, but one that catches up also applies old ones.
    const leader = pairs.find(({ after }) => after.isLeader);
    const reads = pairs.reduce((sum, { before, after }) => sum + after.reads - before.reads, 0);
    const point: Point = {
      at,
      reads: pairs.length === 0 ? null : rounded(reads / seconds),
      writes: leader === undefined ? null : rounded((leader.after.writes - leader.before.writes) / seconds),
      durations: new Map(
        pairs.map(({ id, before, after }) => [
          id,
          { sync: percentileMs(before.sync, after.sync), request: percentileMs(before.request, after.request) },
        ]),
      ),
    };
    this.#points = [...this.#points.filter((old) => old.at < at && old.at > at - KEPT_MS), point].slice(-MOST_POINTS);
  }

  note(at: number, text: string): void {
    this.#notes = [...this.#notes, { at: at / 1_000, text }].slice(-MOST_NOTES);
  }

  /** Has the durations of the present members. */
  history(): History {
    const points = this.#points;
    const since = (points[0]?.at ?? this.#since) / 1_000;
    return {
      since,
      times: points.map(({ at }) => at / 1_000),
      reads: points.map(({ reads }) => reads),
      writes: points.map(({ writes }) => writes),
      members: [...this.#members].map(([id, { name }]) => ({
        name,
        sync: points.map(({ durations }) => durations.get(id)?.sync ?? null),
        request: points.map(({ durations }) => durations.get(id)?.request ?? null),
      })),
      notes: this.#notes.filter(({ at }) => at >= since),
    };
  }
}

/** The time of the start is computed, and may vary a little. */
const hasRestarted = (before: Counters, after: Counters): boolean =>
  Math.abs(after.startedAt - before.startedAt) > 1 || after.reads < before.reads || after.writes < before.writes;

const rounded = (value: number): number => Number(value.toPrecision(3));

function countersOf(metrics: Metrics) {
  const value = (name: string): number => metrics.get(name) ?? 0;
  const histogram = (name: string, service?: string): Histogram => {
    const counts = new Map<number, number>();
    for (const { labels, value: count } of metrics.series(`${name}_bucket`)) {
      const bound = labels.le === "+Inf" ? Infinity : Number(labels.le);
      if (labels.grpc_service === service) counts.set(bound, (counts.get(bound) ?? 0) + count);
    }
    return counts;
  };
  return {
    startedAt: value("process_start_time_seconds"),
    isLeader: value("etcd_server_is_leader") === 1,
    reads: value("etcd_mvcc_range_total"),
    writes: value("etcd_mvcc_put_total") + value("etcd_mvcc_delete_total"),
    sync: histogram("etcd_disk_wal_fsync_duration_seconds"),
    request: histogram("grpc_server_handling_seconds", "etcdserverpb.KV"),
  };
}

/** Interpolates within a bucket, as Prometheus does. Returns null if nothing happened in between. */
function percentileMs(before: Histogram, after: Histogram): number | null {
  const buckets = [...after].map(([bound, count]) => ({ bound, count: count - (before.get(bound) ?? 0) }));
  buckets.sort((a, b) => a.bound - b.bound);
  const rank = PERCENTILE * (buckets.at(-1)?.count ?? 0);
  const at = buckets.findIndex(({ count }) => count >= rank);
  const [lower = { bound: 0, count: 0 }, upper] = [buckets[at - 1], buckets[at]];
  if (rank <= 0 || upper === undefined) return null;
  const width = upper.bound === Infinity ? 0 : upper.bound - lower.bound;
  return rounded(1_000 * (lower.bound + (width * (rank - lower.count)) / (upper.count - lower.count)));
}
