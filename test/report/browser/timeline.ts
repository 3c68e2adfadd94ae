/** The time line: an overview, the axis and the bands, with the evidence of one verdict on top. */
import type { Interval, Report, Verdict } from "../model.ts";
import { charts } from "./charts.ts";
import { clientLanes, faultLanes } from "./lanes.ts";
import { memberLanes } from "./members.ts";
import { type Band, CHARACTER, LEFT, Pen, roundUp } from "./pen.ts";
import { describeOperation, duration, moment } from "./text.ts";

export const OVERVIEW = 16;
const HEAD = OVERVIEW + 20;
const SHORTEST_MS = 0.05;
const MOST_MARKED = 12;
const LABEL_WIDTH = 520;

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
  readonly #bands: readonly Band[];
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
    this.#bands = [charts(report.operations), faultLanes(report.faults), this.#members, this.#clients];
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

  #topOf(band: Band | undefined): number {
    const above = band === undefined ? this.#bands : this.#bands.slice(0, this.#bands.indexOf(band));
    return above.reduce((sum, { height }) => sum + height, HEAD);
  }

  #draw(): void {
    const began = performance.now();
    const height = this.#topOf(undefined);
    const pen = new Pen(this.#canvas, height, this.window);
    this.pen = pen;
    this.#drawOverview(pen);
    const stepMs = roundUp(100 * pen.msPerPixel);
    for (let step = Math.ceil(this.window.from / stepMs); step * stepMs <= this.window.until; step++) {
      const x = Math.round(pen.x(step * stepMs));
      pen.box("grid", x, OVERVIEW + 4, 1, height, 0.7);
      pen.text("faint", moment(step * stepMs, stepMs), x + 4, OVERVIEW + 12);
    }
    for (const band of this.#bands) {
      pen.box("grid", 0, this.#topOf(band), pen.width, 1);
      band.draw(pen, this.#topOf(band));
    }
    pen.clipped(() => {
      pen.line("ink", pen.x(this.cursor), HEAD, pen.x(this.cursor), height, true);
      this.#drawFailures(pen, height);
      this.#drawEvidence(pen);
      if (this.selection === undefined) return;
      const [x, width] = pen.extent(this.selection);
      pen.box("log", x, HEAD, width, height, 0.2);
    });
    const { from, until } = this.window;
    const digits = Math.min(1, stepMs);
    this.#caption.textContent = `${moment(from, digits)} to ${moment(until, digits)} (${duration(this.spanMs)})`;
    performance.measure("draw", { start: began });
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

  #drawFailures(pen: Pen, height: number): void {
    const others = this.#report.verdicts.filter((verdict) => verdict !== this.verdict);
    for (const verdict of [...others, this.verdict]) {
      if (verdict?.at === undefined || verdict.at < this.window.from || verdict.at > this.window.until) continue;
      const x = pen.x(verdict.at);
      const text = `${verdict.name} fails`;
      const width = text.length * CHARACTER + 4;
      pen.box("failure", x - 1, HEAD, 2, height);
      pen.text("paper", text, x + width > pen.width ? x - width + 2 : x + 2, HEAD + 7, width, "failure");
    }
  }

  /** Numbers the operations as the verdict's table does, and joins each with the member that it asked. */
  #drawEvidence(pen: Pen): void {
    const { evidence = [], isSatisfied = true } = this.verdict ?? {};
    const color = isSatisfied ? "log" : "failure";
    const labels: { readonly x: number; readonly y: number; readonly width: number; readonly text: string }[] = [];
    for (const [position, operation] of evidence.entries()) {
      const lane = this.#clients.middleOf?.(operation.client);
      if (lane === undefined || operation.until < this.window.from || operation.from > this.window.until) continue;
      const y = this.#topOf(this.#clients) + lane;
      const [x, width] = pen.extent(operation, 4);
      pen.box(color, x, y - 7, width, 14);
      pen.spot(x, y - 7, width, 14, () => `${operation.client}: ${describeOperation(operation)}`);
      if (labels.length >= MOST_MARKED) continue;
      const member = this.#members.middleOf?.(operation.member ?? "");
      if (member !== undefined) {
        const there = this.#topOf(this.#members) + member + 8;
        pen.arrow(color, x, y - 7, x + width / 2, there);
        if (operation.outcome !== "unknown") pen.arrow(color, x + width / 2, there, x + width, y - 7);
      }
      const text = `${position + 1}. ${describeOperation(operation)}`;
      const room = Math.min(LABEL_WIDTH, (text.length + 1) * CHARACTER);
      const left = x + width + 6 + room < pen.width ? x + width + 6 : Math.max(LEFT + 2, x - room - 2);
      let free = y;
      while (labels.some((l) => Math.abs(l.y - free) < 14 && left < l.x + l.width && l.x < left + room)) free -= 14;
      labels.push({ x: left, y: free, width: room, text });
    }
    for (const { x, y, width, text } of labels) pen.text(color, text, x, y, width, "paper");
  }
}
