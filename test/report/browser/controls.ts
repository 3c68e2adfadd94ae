/** Moves and zooms the time line with the keyboard, the wheel and the pointer. */
import { LEFT } from "./pen.ts";
import { byId, shortened, visible } from "./text.ts";
import { OVERVIEW, type Timeline } from "./timeline.ts";

/** A pointer that moves less than this clicks. */
const CLICK_PIXELS = 4;

export interface Actions {
  /** Lists the events around a moment. */
  readonly choose: (at: number) => void;
  readonly showFailure: () => void;
}

export function attachControls(canvas: HTMLCanvasElement, timeline: Timeline, actions: Actions): void {
  const move = (part: number): void => timeline.show(timeline.window.from + part * timeline.spanMs);
  const whole = (): void => timeline.show(0, Infinity);
  const zoomIn = (): void => timeline.zoom(0.5);
  const zoomOut = (): void => timeline.zoom(2);
  const keys = new Map<string, () => void>([
    ["ArrowLeft", () => move(-0.2)],
    ["ArrowRight", () => move(0.2)],
    ["Home", () => timeline.show(0)],
    ["End", () => timeline.show(Infinity)],
    ["+", zoomIn],
    ["=", zoomIn],
    ["-", zoomOut],
    ["0", whole],
    ["f", actions.showFailure],
    ["Enter", () => actions.choose(timeline.window.from + timeline.spanMs / 2)],
  ]);
  document.addEventListener("keydown", (event) => {
    const act = keys.get(event.key);
    if (act === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
    // Outside the time line, these keys keep their usual meaning.
    const isTaken = event.target instanceof HTMLInputElement || ["Enter", "Home", "End"].includes(event.key);
    if (isTaken && event.target !== canvas) return;
    event.preventDefault();
    act();
  });
  const buttons = { whole, failure: actions.showFailure, in: zoomIn, out: zoomOut };
  for (const [id, act] of Object.entries(buttons)) byId(id).addEventListener("click", act);
  const onWheel = (event: WheelEvent): void => {
    const { ctrlKey, metaKey, deltaX, deltaY, offsetX } = event;
    if (ctrlKey || metaKey) timeline.zoom(2 ** Math.max(-1, Math.min(1, deltaY / 100)), timeline.pen?.time(offsetX));
    else if (Math.abs(deltaX) > Math.abs(deltaY)) move(deltaX / canvas.clientWidth);
    else return;
    event.preventDefault();
  };
  canvas.addEventListener("wheel", onWheel, { passive: false });
  attachPointer(canvas, timeline, actions);
}

function attachPointer(canvas: HTMLCanvasElement, timeline: Timeline, { choose }: Actions): void {
  const tip = byId("tip");
  let grip: { readonly x: number; readonly at: number; readonly does: "jump" | "select" | "move" } | undefined;
  const drag = (x: number): void => {
    const { pen, spanMs, whole } = timeline;
    if (grip === undefined || pen === undefined) return;
    if (grip.does === "jump") timeline.show(((x - LEFT) / (pen.width - LEFT)) * whole.until - spanMs / 2);
    else if (grip.does === "move") timeline.show(grip.at - (x - LEFT) * pen.msPerPixel);
    else {
      timeline.selection = { from: Math.min(grip.at, pen.time(x)), until: Math.max(grip.at, pen.time(x)) };
      timeline.redraw();
    }
  };
  const release = (): void => {
    grip = undefined;
    timeline.selection = undefined;
    timeline.redraw();
  };
  canvas.addEventListener("pointerdown", ({ offsetX: x, offsetY, shiftKey, pointerId, button }) => {
    if (timeline.pen === undefined || x < LEFT || button !== 0) return;
    canvas.setPointerCapture(pointerId);
    grip = { x, at: timeline.pen.time(x), does: offsetY < OVERVIEW ? "jump" : shiftKey ? "select" : "move" };
    drag(x);
  });
  canvas.addEventListener("pointermove", ({ offsetX: x, offsetY: y }) => {
    drag(x);
    const text = grip === undefined ? timeline.pen?.describe(x, y) : undefined;
    tip.hidden = text === undefined;
    tip.textContent = visible(shortened(text ?? "", 600));
    tip.style.left = `${Math.max(0, Math.min(x + 12, canvas.clientWidth - 480))}px`;
    tip.style.top = `${y + 16}px`;
  });
  canvas.addEventListener("pointerup", ({ offsetX }) => {
    const { selection } = timeline;
    if (grip !== undefined && grip.does !== "jump" && Math.abs(offsetX - grip.x) < CLICK_PIXELS) choose(grip.at);
    else if (selection !== undefined) timeline.show(selection.from, selection.until - selection.from);
    release();
  });
  canvas.addEventListener("pointercancel", release);
  canvas.addEventListener("pointerleave", () => {
    tip.hidden = true;
  });
}
