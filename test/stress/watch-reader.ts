/** A program: reads watch streams and checks what comes. */
import { append, getOrCreate, sum } from "../simulator/collections.ts";
import { type Spread, spreadOf } from "./figures.ts";
import { serve } from "./helper.ts";
import { watchOwnPauses } from "./own-pauses.ts";
import type { KeyEnd } from "./watch-check.ts";
import { type Overtaken, type StreamOrder, WatchedStream } from "./watched-stream.ts";

export interface ReaderState {
  readonly events: number;
  /** The latest revision that any watch has. */
  readonly revision: number;
  readonly problems: readonly string[];
  readonly problemCount: number;
}

export interface ReaderResult extends ReaderState {
  /** From the sending of a put to the arrival of its event, by phase: of all, and by the endpoint of the stream. */
  readonly delaysMs: Readonly<Record<string, Spread>>;
  readonly delaysAtMs: Readonly<Record<string, Readonly<Record<string, Spread>>>>;
  readonly ownPauseMs: number;
}

export interface WatchEnd {
  /** Of its last event. */
  readonly revision: number;
  readonly overtaken: Overtaken | undefined;
}

const streams = new Map<string, WatchedStream>();
/** By phase and endpoint. */
const delays = new Map<string, Map<string, number[]>>();
const ownPauseMs = watchOwnPauses();
let current = new Map<string, number[]>();

function stream(name: string): WatchedStream {
  const found = streams.get(name);
  if (found === undefined) throw new Error(`no stream ${name}`);
  return found;
}

function state(): ReaderState {
  const all = [...streams.values()];
  const checks = all.flatMap(({ watches }) => watches.map(({ check }) => check));
  const problems = [...all.flatMap((one) => one.problems), ...checks.flatMap((check) => check.problems)];
  return {
    events: sum(checks.map(({ seen }) => seen)),
    revision: checks.reduce((latest, { revision }) => Math.max(latest, revision), 0),
    problems: problems.slice(0, 10),
    problemCount: sum([...checks.map(({ problemCount }) => problemCount), ...all.map((one) => one.problems.length)]),
  };
}

const desk = {
  async open(order: StreamOrder): Promise<void> {
    const opened = new WatchedStream(order, (milliseconds) => append(current, order.endpoint, milliseconds));
    streams.set(order.name, opened);
    await opened.created;
  },
  /** From now on delays belong to the phase of that name. */
  phase(name: string): void {
    current = getOrCreate(delays, name, () => new Map());
  },
  resume: (name: string): void => stream(name).resume(),
  close: (name: string): void => stream(name).close(),
  ends: (name: string): WatchEnd[] =>
    stream(name).watches.map(({ check, overtaken }) => ({ revision: check.revision, overtaken })),
  state,
  /** How many events are still to come, given all puts there were. */
  missing(keys: readonly KeyEnd[]): number {
    const byGroup = new Map<string, KeyEnd[]>();
    for (const end of keys) append(byGroup, end.key.slice(0, end.key.lastIndexOf("/") + 1), end);
    const watches = [...streams.values()].flatMap((one) => one.watches);
    return sum(watches.map(({ prefix, check }) => check.missing(byGroup.get(prefix) ?? [])));
  },
  result: (): ReaderResult => ({
    ...state(),
    delaysMs: Object.fromEntries([...delays].map(([name, at]) => [name, spreadOf([...at.values()].flat())])),
    delaysAtMs: Object.fromEntries(
      [...delays].map(([name, at]) => [
        name,
        Object.fromEntries([...at].map(([endpoint, values]) => [endpoint, spreadOf(values)])),
      ]),
    ),
    ownPauseMs: ownPauseMs(),
  }),
};
export type WatchReaderDesk = typeof desk;

serve(desk);
