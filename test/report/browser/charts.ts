/** Availability and latency, from the operations that ended in each step of time. */
import type { Operation } from "../model.ts";
import { type Band, LEFT, type Pen, roundUp } from "./pen.ts";
import { count, duration, moment } from "./text.ts";
import { firstWhere } from "./track.ts";

const HEIGHT = 52;
const PLOT = HEIGHT - 8;
const STEP_PIXELS = 3;
const SHORTEST_STEP_MS = 1;
/** The lower end of the logarithmic scale. */
const FASTEST_MS = 0.1;

interface Step {
  readonly from: number;
  readonly until: number;
  readonly ok: number;
  readonly refused: number;
  readonly unknown: number;
  readonly medianMs: number;
  readonly slowestMs: number;
}

export function charts(all: readonly Operation[]): Band {
  const operations = all.filter(({ isWait }) => isWait !== true).sort((a, b) => a.until - b.until);
  const endedBefore = (time: number): number =>
    firstWhere(operations.length, (position) => (operations[position] as Operation).until >= time);
  const stepOf = (from: number, until: number): Step => {
    const ended = operations.slice(endedBefore(from), endedBefore(until));
    const times = new Float64Array(ended.length);
    const counts = { ok: 0, refused: 0, unknown: 0 };
    for (const operation of ended) {
      if (operation.outcome === "ok") times[counts.ok] = operation.until - operation.from;
      counts[operation.outcome]++;
    }
    const sorted = times.subarray(0, counts.ok).sort();
    return { from, until, ...counts, medianMs: sorted[counts.ok >> 1] ?? 0, slowestMs: sorted.at(-1) ?? 0 };
  };
  return {
    height: 2 * HEIGHT,
    draw(pen, top) {
      const stepMs = Math.max(SHORTEST_STEP_MS, roundUp(STEP_PIXELS * pen.msPerPixel));
      const steps: Step[] = [];
      for (let at = Math.floor(pen.window.from / stepMs) * stepMs; at < pen.window.until; at += stepMs) {
        steps.push(stepOf(at, at + stepMs));
      }
      drawAvailability(pen, top, steps, stepMs);
      drawLatency(pen, top + HEIGHT, steps);
    },
  };
}

function drawAvailability(pen: Pen, top: number, steps: readonly Step[], stepMs: number): void {
  const most = Math.max(1, ...steps.map(({ ok, refused, unknown }) => ok + refused + unknown));
  pen.name("Availability", top + 16);
  pen.name(`0–${count(most)} in ${duration(stepMs)}`, top + 31, "faint");
  for (const step of steps) {
    const [x, width] = pen.extent(step);
    let y = top + HEIGHT;
    for (const outcome of ["ok", "refused", "unknown"] as const) {
      const height = step[outcome] === 0 ? 0 : Math.max(1.5, (PLOT * step[outcome]) / most);
      y -= height;
      pen.box(outcome, x, y, width, height);
    }
    const { from, ok, refused, unknown } = step;
    pen.spot(x, top, width, HEIGHT, () => `${moment(from)}: ${ok} ok, ${refused} refused, ${unknown} unknown`);
  }
}

function drawLatency(pen: Pen, top: number, steps: readonly Step[]): void {
  const limit = roundUp(Math.max(1, ...steps.map(({ slowestMs }) => slowestMs)));
  const heightOf = (ms: number): number =>
    Math.max(1, (PLOT * Math.log(ms / FASTEST_MS)) / Math.log(limit / FASTEST_MS));
  pen.name("Latency (log)", top + 16);
  pen.name(`${duration(FASTEST_MS)}–${duration(limit)}`, top + 31, "faint");
  for (let ms = 1; ms <= limit; ms *= 10) pen.box("grid", LEFT, top + HEIGHT - heightOf(ms), pen.width, 1);
  for (const step of steps.filter(({ ok }) => ok > 0)) {
    const [x, width] = pen.extent(step);
    const { from, medianMs, slowestMs } = step;
    pen.box("log", x, top + HEIGHT - heightOf(slowestMs), width, heightOf(slowestMs), 0.3);
    pen.box("log", x, top + HEIGHT - heightOf(medianMs) - 1, width, 2);
    const describe = (): string => `${moment(from)}: median ${duration(medianMs)}, slowest ${duration(slowestMs)}`;
    pen.spot(x, top, width, HEIGHT, describe);
  }
}
