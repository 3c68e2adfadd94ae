/** Draws one picture of the time line, and remembers what is where for the pointer. */
import type { Interval } from "../model.ts";
import { shortened, visible } from "./text.ts";

export const COLORS = [
  ...["paper", "stripe", "grid", "ink", "faint", "ok", "refused", "unknown", "failure", "fault"],
  ...["leader", "candidate", "follower", "paused", "down", "election", "log", "other"],
] as const;
export type Color = (typeof COLORS)[number];

/** The width of the column of names. */
export const LEFT = 132;
/** The font has one width for all characters. */
export const CHARACTER = 6.7;

interface Spot {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly describe: () => string;
}

export class Pen {
  readonly context: CanvasRenderingContext2D;
  readonly width: number;
  readonly window: Interval;
  readonly #colors = new Map<Color, string>();
  readonly #spots: Spot[] = [];

  /** Clears the canvas. */
  constructor(canvas: HTMLCanvasElement, height: number, window: Interval) {
    canvas.style.height = `${height}px`;
    this.width = Math.max(canvas.clientWidth, LEFT + 50);
    this.window = window;
    canvas.width = this.width * devicePixelRatio;
    canvas.height = height * devicePixelRatio;
    const context = canvas.getContext("2d");
    if (context === null) throw new Error("this browser cannot draw on a canvas");
    this.context = context;
    context.scale(devicePixelRatio, devicePixelRatio);
    context.font = "11px ui-monospace, monospace";
    context.textBaseline = "middle";
    // The style sheet chooses light or dark only when a variable is used.
    for (const color of COLORS) {
      canvas.style.color = `var(--${color})`;
      this.#colors.set(color, getComputedStyle(canvas).color);
    }
  }

  get msPerPixel(): number {
    return (this.window.until - this.window.from) / (this.width - LEFT);
  }

  x(time: number): number {
    return LEFT + (time - this.window.from) / this.msPerPixel;
  }

  time(x: number): number {
    return this.window.from + (x - LEFT) * this.msPerPixel;
  }

  /** The left edge and the width of the visible part of an interval. */
  extent({ from, until }: Interval, least = 1): [x: number, width: number] {
    const x = Math.max(LEFT, this.x(from));
    return [x, Math.max(least, Math.min(this.width, this.x(until)) - x)];
  }

  box(color: Color, x: number, y: number, width: number, height: number, alpha = 1): void {
    this.#use(color, alpha);
    this.context.fillRect(x, y, width, height);
  }

  line(color: Color, x1: number, y1: number, x2: number, y2: number, isDashed = false): void {
    const { context } = this;
    this.#use(color, 1);
    context.setLineDash(isDashed ? [3, 3] : []);
    context.beginPath();
    context.moveTo(x1, y1);
    context.lineTo(x2, y2);
    context.stroke();
  }

  arrow(color: Color, x1: number, y1: number, x2: number, y2: number): void {
    this.line(color, x1, y1, x2, y2);
    const angle = Math.atan2(y2 - y1, x2 - x1);
    this.context.beginPath();
    this.context.moveTo(x2, y2);
    for (const side of [angle - 0.4, angle + 0.4])
      this.context.lineTo(x2 - 7 * Math.cos(side), y2 - 7 * Math.sin(side));
    this.context.fill();
  }

  /** Shortens the text to `room` pixels, and returns its width. A `ground` hides what is behind it. */
  text(color: Color, text: string, x: number, y: number, room = this.width - x, ground?: Color): number {
    const fitting = Math.floor(room / CHARACTER);
    if (fitting < Math.min(text.length, 5)) return 0;
    const whole = visible(text.slice(0, fitting + 1));
    const shown = whole.length <= fitting ? whole : shortened(whole, fitting - 1);
    if (ground !== undefined) this.box(ground, x - 2, y - 7, shown.length * CHARACTER + 4, 13);
    this.#use(color, 1);
    this.context.fillText(shown, x, y, room);
    return shown.length * CHARACTER;
  }

  /** Draws the name of a lane. */
  name(text: string, y: number, color: Color = "ink"): void {
    this.text(color, text, 4, y, LEFT - 8);
  }

  /** Nothing that `draw` draws reaches the column of names. */
  clipped(draw: () => void): void {
    const { context } = this;
    context.save();
    context.beginPath();
    context.rect(LEFT, 0, this.width, context.canvas.clientHeight);
    context.clip();
    draw();
    context.restore();
  }

  spot(x: number, y: number, width: number, height: number, describe: () => string): void {
    this.#spots.push({ x, y, width, height, describe });
  }

  /** Describes the topmost thing at a point. */
  describe(x: number, y: number): string | undefined {
    return this.#spots
      .findLast((spot) => x >= spot.x - 2 && x <= spot.x + spot.width + 2 && y >= spot.y && y <= spot.y + spot.height)
      ?.describe();
  }

  #use(color: Color, alpha: number): void {
    const value = this.#colors.get(color) ?? "";
    this.context.fillStyle = value;
    this.context.strokeStyle = value;
    this.context.globalAlpha = alpha;
  }
}

/** A horizontal part of the time line. */
export interface Band {
  readonly height: number;
  draw(pen: Pen, top: number): void;
  /** The middle of the lane with this name, from the top of the band. */
  middleOf?(name: string): number | undefined;
}

/** The smallest of 1, 2, 5, 10, 20 and so on that is not below the value. */
export function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}
