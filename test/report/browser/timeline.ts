/** The time line: an overview, the axis and the bands, with the evidence of one verdict on top. */
import type { Interval, Report, Verdict } from "../model.ts";
import { charts } from "./charts.ts";
import { evidenceLanes } from "./evidence.ts";
import { clientLanes, faultLanes } from "./lanes.ts";
import { memberLanes } from "./members.ts";
import { type Band, CHARACTER, LEFT, Pen, roundUp } from "./pen.ts";
import { duration, moment } from "./text.ts";

export const OVERVIEW = 16;
const HEAD = OVERVIEW + 20;
const SHORTEST_MS = 0.05;

export class Timeline {
  readonly whole: Interval;
  window: Interval;
  /** The moment around which events are listed. */
  cursor = 0;
  /** The verdict whose evidence is marked. */
  verdict: Verdict | undefined;
  /** The part that the user is choosing with the pointer. */
  selection: Interval | undefined;
  /** The pen of the latest picture. */
  pen: Pen | undefined;
  readonly #canvas: HTMLCanvasElement;
  readonly #caption: HTMLElement;
  readonly #report: Report;
  readonly #members: Band;
  readonly #clients: Band;
  readonly #charts: Band;
  readonly #faults: Band;
  #isDue = false;

  constructor(canvas: HTMLCanvasElement, caption: HTMLElement, report: Report) {
    this.#canvas = canvas;
    this.#caption = caption;
    this.#report = report;
    // The margin keeps a failure at the very end visible.
    this.whole = { from: 0, until: Math.max(1, report.durationMs) * 1.01 };
    this.window = this.whole;
    this.#members = memberLanes(report);
    this.#clients = clientLanes(report.operations);
    this.#charts = charts(report.operations);
    this.#faults = faultLanes(report.faults);
  }

  get spanMs(): number {
    return this.window.until - this.window.from;
  }

  show(from: number, spanMs = this.spanMs): void {
    const span = Math.min(this.whole.until, Math.max(SHORTEST_MS, spanMs));
    const start = Math.max(0, Math.min(from, this.whole.until - span));
    this.window = { from: start, until: start + span };
    this.redraw();
  }

  /** `fixed` keeps its place. By default it is the cursor if that is visible, and otherwise the middle. */
  zoom(factor: number, fixed?: number): void {
    const { from, until } = this.window;
    const at = fixed ?? (this.cursor > from && this.cursor <= until ? this.cursor : (from + until) / 2);
    const span = Math.max(SHORTEST_MS, this.spanMs * factor);
    this.show(at - ((at - from) * span) / this.spanMs, span);
  }

  redraw(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    requestAnimationFrame(() => {
      this.#isDue = false;
      this.#draw();
    });
  }

  #draw(): void {
    const evidence = this.verdict === undefined ? [] : [evidenceLanes(this.verdict, this.#members)];
    const bands = [this.#charts, this.#faults, this.#members, ...evidence, this.#clients];
    const topOf = (band: Band): number => bands.slice(0, bands.indexOf(band)).reduce((y, one) => y + one.height, HEAD);
    const height = topOf(this.#clients) + this.#clients.height;
    const pen = new Pen(this.#canvas, height, this.window);
    this.pen = pen;
    this.#drawOverview(pen);
    const stepMs = roundUp(100 * pen.msPerPixel);
    for (let step = Math.ceil(this.window.from / stepMs); step * stepMs <= this.window.until; step++) {
      const x = Math.round(pen.x(step * stepMs));
      pen.box("grid", x, OVERVIEW + 4, 1, height, 0.7);
      pen.text("faint", moment(step * stepMs, stepMs), x + 4, OVERVIEW + 12);
    }
    const drawBand = (band: Band): void => {
      pen.box("grid", 0, topOf(band), pen.width, 1);
      band.draw(pen, topOf(band));
    };
    for (const band of bands) if (!evidence.includes(band)) drawBand(band);
    pen.clipped(() => {
      pen.line("ink", pen.x(this.cursor), HEAD, pen.x(this.cursor), height, true);
      this.#drawFailures(pen, height, topOf(this.#members));
      if (this.selection === undefined) return;
      const [x, width] = pen.extent(this.selection);
      pen.box("log", x, HEAD, width, height, 0.2);
    });
    for (const band of evidence) drawBand(band);
    const { from, until } = this.window;
    const digits = Math.min(1, stepMs);
    this.#caption.textContent = `${moment(from, digits)} to ${moment(until, digits)} (${duration(this.spanMs)})`;
  }

  #drawOverview(pen: Pen): void {
    const scale = (pen.width - LEFT) / this.whole.until;
    const mark = (color: "fault" | "failure" | "log", { from, until }: Interval, y: number, height: number): void =>
      pen.box(color, LEFT + from * scale, y, Math.max(3, (until - from) * scale), height);
    pen.name("Whole run", OVERVIEW / 2, "faint");
    pen.box("stripe", LEFT, 0, pen.width, OVERVIEW);
    for (const fault of this.#report.faults) mark("fault", fault, 3, OVERVIEW - 6);
    for (const { at } of this.#report.verdicts)
      if (at !== undefined) mark("failure", { from: at, until: at }, 0, OVERVIEW);
    for (const y of [0, OVERVIEW - 3]) mark("log", this.window, y, 3);
  }

  #drawFailures(pen: Pen, height: number, membersTop: number): void {
    const others = this.#report.verdicts.filter((verdict) => verdict !== this.verdict);
    for (const verdict of [...others, this.verdict]) {
      if (verdict?.at === undefined || verdict.at < this.window.from || verdict.at > this.window.until) continue;
      const x = pen.x(verdict.at);
      const text = `${verdict.name} fails`;
      const width = text.length * CHARACTER + 4;
      pen.box("failure", x - 1, HEAD, 2, height);
      pen.text("paper", text, x + width > pen.width ? x - width + 2 : x + 2, HEAD + 7, width, "failure");
      for (const member of verdict.members ?? []) {
        const middle = this.#members.middleOf?.(member);
        if (middle !== undefined) pen.text("paper", "!", x - CHARACTER / 2, membersTop + middle, 10, "failure");
      }
    }
  }
}
