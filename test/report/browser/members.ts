/** The band of members: their roles and terms, their commits, and the messages between them. */
import type { Message, Phase, Report } from "../model.ts";
import { type Band, CHARACTER, LEFT, type Pen } from "./pen.ts";
import { count, moment } from "./text.ts";
import { Track, tracksBy } from "./track.ts";

const BAR = 16;
/** More arrows than these hide each other. */
const MOST_ARROWS = 250;
const MOST_LABELS = 60;
const MOST_NOTES = 30;

export function describePhase({ role, term, isPaused }: Phase): string {
  return `${role}${term === undefined ? "" : `, term ${term}`}${isPaused ? ", paused" : ""}`;
}

export function describeMessage({ type, receiver, text, isLost }: Message): string {
  return `${type} to ${receiver} ${text}${isLost ? " (lost)" : ""}`;
}

export function memberLanes(report: Report): Band {
  const { members } = report;
  const phases = tracksBy(report.phases, ({ member }) => member);
  const faults = new Track(report.faults);
  const messages = new Track(report.messages);
  const commits = tracksBy(
    report.commits.map((commit) => ({ ...commit, from: commit.at, until: commit.at })),
    ({ member }) => member,
  );
  const notes = tracksBy(
    report.notes.map((note) => ({ ...note, from: note.at, until: note.at })),
    ({ who }) => who,
  );
  const row = report.messages.length === 0 ? BAR + 16 : members.length > 5 ? 48 : 60;
  const middleOf = (name: string): number | undefined =>
    members.includes(name) ? (members.indexOf(name) + 0.5) * row + 6 : undefined;

  /** Each is a dot above the lane. The latest ones get their text, as far as there is room. */
  const drawNotes = (pen: Pen, member: string, y: number): void => {
    const shown = notes.get(member)?.within(pen.window) ?? [];
    let edge = Infinity;
    for (const { at, text } of shown.toReversed()) {
      const x = pen.x(at);
      if (x > edge - 3) continue;
      edge = x;
      pen.box("faint", x - 1.5, y - 7, 3, 3);
      pen.spot(x - 2, y - 10, 4, 10, () => `${member}: ${text}`);
    }
    const named = shown.filter(({ isLog }) => isLog !== true);
    let free = pen.width;
    for (const { at, text } of named.length > MOST_NOTES ? [] : named.toReversed()) {
      const x = pen.x(at);
      const width = Math.min(Math.min(text.length + 1, 64) * CHARACTER, x - LEFT - 4);
      if (x <= free) free = x - pen.text("faint", text, x - width - 2, y - 10, width) - 12;
    }
  };

  const drawMember = (pen: Pen, member: string, middle: number): void => {
    const y = middle - BAR / 2;
    pen.name(member, middle);
    pen.box("grid", LEFT, middle, pen.width, 1);
    for (const phase of phases.get(member)?.within(pen.window) ?? []) {
      const [x, width] = pen.extent(phase);
      const text = describePhase(phase);
      pen.box(phase.isPaused ? "paused" : phase.role, x, y, width, BAR);
      pen.box("paper", x, y, width > 4 ? 1 : 0, BAR);
      const isShort = phase.term !== undefined && text.length * CHARACTER > width - 6;
      pen.text("ink", isShort ? `t${phase.term}` : text, x + 4, middle + 1, width - 6);
      pen.spot(x, y, width, BAR, () => `${member}: ${text}, ${moment(phase.from)} to ${moment(phase.until)}`);
    }
    for (const fault of faults.within(pen.window).filter((one) => one.members.includes(member))) {
      const [x, width] = pen.extent(fault, 2);
      pen.box("unknown", x, y - 3, width, 2);
    }
    drawNotes(pen, member, y);
    let covered = 0;
    let labeled = 0;
    const shown = commits.get(member)?.within(pen.window) ?? [];
    for (const [position, commit] of shown.entries()) {
      const x = pen.x(commit.at);
      // Of the commits of one moment, the last one says the most.
      if (x < covered || shown[position + 1]?.at === commit.at) continue;
      covered = x + 1;
      pen.box("ok", x, y + BAR, 1.5, 5);
      pen.spot(x, y + BAR, 2, 14, () => `${member} commits ${commit.index}: ${commit.text}`);
      if (x >= labeled) labeled = x + pen.text("ok", `${commit.index}`, x + 1, y + BAR + 11) + 24;
    }
  };

  const drawMessages = (pen: Pen, top: number): void => {
    const all = messages.within(pen.window);
    const shown = all.length <= MOST_ARROWS ? all : all.filter(({ purpose }) => purpose === "election");
    if (shown !== all) {
      const hint = `Zoom in to see all ${count(all.length)} messages`;
      pen.text("faint", hint, pen.width - hint.length * CHARACTER - 4, top + members.length * row + 9);
    }
    if (shown.length > MOST_ARROWS) return;
    const labels: { readonly x: number; readonly y: number; readonly width: number }[] = [];
    for (const message of shown) {
      const [from, to] = [middleOf(message.sender), middleOf(message.receiver)];
      if (from === undefined || to === undefined) continue;
      const edge = (Math.sign(to - from) * BAR) / 2;
      const [x1, y1] = [pen.x(message.from), top + from + edge];
      // A lost message ends a part of the way, with a cross.
      const [x2, y2] = message.isLost ? [x1 + 5, y1 + (to - from) / 4] : [pen.x(message.until), top + to - edge];
      if (message.isLost) {
        pen.line(message.purpose, x1, y1, x2, y2, true);
        pen.text("unknown", "×", x2 - 3, y2);
      } else pen.arrow(message.purpose, x1, y1, x2, y2);
      const describe = (): string => `${message.sender}: ${describeMessage(message)}`;
      for (const [x, y] of [
        [x1, y1],
        [x2, y2],
      ] as const)
        pen.spot(x - 3, y - 8, 6, 16, describe);
      const width = message.type.length * CHARACTER + 4;
      const places = (message.isLost ? [1] : [0.5, 0.22, 0.78]).map((part) => ({
        x: Math.max(LEFT, Math.min(pen.width - width, x1 + (x2 - x1) * part + 5)),
        y: y1 + (y2 - y1) * part,
      }));
      const isFree = ({ x, y }: { x: number; y: number }): boolean =>
        !labels.some((other) => Math.abs(other.y - y) < 11 && x < other.x + other.width && other.x < x + width);
      const place = shown.length > MOST_LABELS ? undefined : places.find(isFree);
      if (place === undefined) continue;
      const { x, y } = place;
      labels.push({ x, y, width });
      pen.text(message.purpose === "other" ? "faint" : message.purpose, message.type, x, y);
      pen.spot(x, y - 6, width, 12, describe);
    }
  };

  return {
    height: members.length * row + (report.messages.length === 0 ? 2 : 16),
    middleOf,
    draw(pen, top) {
      for (const member of members) drawMember(pen, member, top + (middleOf(member) ?? 0));
      pen.clipped(() => drawMessages(pen, top));
    },
  };
}
