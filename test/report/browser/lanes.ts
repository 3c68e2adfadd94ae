/** The bands of faults and of clients. */
import type { Fault, Operation } from "../model.ts";
import { type Band, CHARACTER, LEFT, type Pen } from "./pen.ts";
import { describeOperation, duration } from "./text.ts";
import { Track, tracksBy } from "./track.ts";

const ROW = 16;
const MOST_FAULT_ROWS = 8;
/** The lanes of many clients become thinner, to fit into this height. */
const CLIENTS_HEIGHT = 260;

export function describeFault({ name, members, detail, from, until }: Fault): string {
  const unnamed = members.filter((member) => !detail.includes(member)).join(", ");
  return [name, unnamed, detail, until > from ? `for ${duration(until - from)}` : ""].filter(Boolean).join(" ");
}

/** Puts each fault into the first row that is free, with room for `characters` of its text even if it is short. */
function arrange(pen: Pen, faults: readonly Fault[], rows: number, characters: number) {
  const ends = new Array<number>(rows).fill(0);
  return faults.map((fault) => {
    const [x, width] = pen.extent(fault, 3);
    const free = ends.findIndex((end) => end <= x);
    const row = free >= 0 ? free : ends.indexOf(Math.min(...ends));
    const text = describeFault(fault);
    const room = Math.max(width, Math.min(text.length + 2, characters) * CHARACTER);
    ends[row] = Math.max(ends[row] ?? 0, x + room + 1);
    return { fault, text, x, width, room, row, fits: free >= 0 };
  });
}

export function faultLanes(faults: readonly Fault[]): Band {
  const track = new Track(faults);
  const overlap = faults.reduce((most, { from }) => Math.max(most, track.within({ from, until: from }).length), 0);
  const rows = Math.min(MOST_FAULT_ROWS, overlap + 1);
  return {
    height: rows * ROW + 6,
    draw(pen, top) {
      pen.name("Faults", top + 12);
      const shown = track.within(pen.window);
      const characters = [60, 30, 20, 12].find((some) => arrange(pen, shown, rows, some).every(({ fits }) => fits));
      for (const { fault, text, x, width, room, row, fits } of arrange(pen, shown, rows, characters ?? 0)) {
        const y = top + 4 + row * ROW;
        pen.box("fault", x, y, width, ROW - 2);
        if (pen.x(fault.from) >= LEFT) pen.box("unknown", x, y, 1.5, ROW - 2);
        if (fits) pen.text("ink", text, x + 4, y + ROW / 2, room - 6);
        pen.spot(x, y, room, ROW, () => text);
      }
    },
  };
}

export function clientLanes(operations: readonly Operation[]): Band {
  const tracks = [...tracksBy(operations, ({ client }) => client)];
  const row = Math.max(2, Math.min(ROW + 2, Math.floor(CLIENTS_HEIGHT / tracks.length)));
  const bar = Math.max(1, row - 3);
  const namedEvery = Math.ceil(11 / row);
  return {
    height: tracks.length * row + 6,
    draw(pen, top) {
      for (const [position, [client, track]] of tracks.entries()) {
        const y = top + 4 + position * row;
        if (position % namedEvery === 0) pen.name(client, y + bar / 2 + 1, "faint");
        const shown = track.within(pen.window);
        const labels: (() => void)[] = [];
        for (const outcome of ["ok", "refused", "unknown"] as const) {
          // Most operations of a long run share their pixels with an earlier one.
          let covered = 0;
          let labeled = 0;
          for (const operation of shown) {
            if (operation.outcome !== outcome || Math.min(pen.width, pen.x(operation.until)) < covered) continue;
            const [x, width] = pen.extent(operation);
            const start = Math.max(x, covered - 1);
            pen.box(outcome, start, y, Math.max(1, x + width - start), bar, width > 3 ? 0.3 : 0.75);
            if (width > 3 && pen.x(operation.from) >= LEFT) pen.box(outcome, x, y, 1.5, bar);
            pen.spot(x, y, width, row, () => `${client}: ${describeOperation(operation)}`);
            covered = x + width + 1;
            if (width < 40 || row < 13 || x < labeled) continue;
            labeled = x + width;
            labels.push(() => pen.text("ink", operation.text, x + 4, y + bar / 2 + 1, width - 6));
          }
        }
        for (const label of labels) label();
      }
    },
  };
}
