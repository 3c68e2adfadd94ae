/** The band with the operations behind one verdict, numbered as in its table. It lies just below the members. */
import type { Verdict } from "../model.ts";
import { type Band, CHARACTER, LEFT } from "./pen.ts";
import { describeOperation } from "./text.ts";

const ROW = 17;
const MOST_ROWS = 9;

/** `members` is the band above this one. */
export function evidenceLanes({ evidence, isSatisfied }: Verdict, members: Band): Band {
  const color = isSatisfied ? "log" : "failure";
  const rows = Math.min(evidence.length, MOST_ROWS);
  return {
    height: rows === 0 ? 0 : rows * ROW + 8,
    draw(pen, top) {
      const isOutside = ({ from, until }: Verdict["evidence"][number]): boolean =>
        until < pen.window.from || from > pen.window.until;
      const numbered = [...evidence.entries()];
      const shown = (evidence.length > rows ? numbered.filter(([, one]) => !isOutside(one)) : numbered).slice(0, rows);
      const labels: (() => void)[] = [];
      for (const [row, [position, operation]] of shown.entries()) {
        const y = top + 4 + (row + 0.5) * ROW;
        pen.name(`${position + 1}. ${operation.client}`, y, color);
        const text = describeOperation(operation);
        pen.spot(LEFT, y - ROW / 2, pen.width, ROW, () => text);
        if (isOutside(operation)) {
          pen.text("faint", `${operation.from > pen.window.until ? "later" : "earlier"}: ${text}`, LEFT + 4, y);
          continue;
        }
        const [x, width] = pen.extent(operation, 3);
        const member = members.middleOf?.(operation.member ?? "");
        pen.clipped(() => {
          pen.box(color, x, y - 7, width, 14);
          if (member === undefined) return;
          // The arrows show which member was asked, and when the client sent and received.
          const there = top - members.height + member + 8;
          const [sent, received] = [pen.x(operation.from), pen.x(operation.until)];
          if (operation.until > operation.from) pen.arrow(color, sent, y - 7, sent, there);
          if (operation.outcome !== "unknown") pen.arrow(color, received, there, received, y - 7);
        });
        const needed = (text.length + 1) * CHARACTER;
        const [left, right] = [x - LEFT - 8, pen.width - x - width - 8];
        labels.push(() => {
          if (width >= Math.min(needed, Math.max(left, right))) pen.text("paper", text, x + 4, y, width - 6);
          else if (right >= Math.min(needed, left)) pen.text(color, text, x + width + 6, y, right, "paper");
          else pen.text(color, text, x - 2 - Math.min(needed, left), y, left, "paper");
        });
      }
      for (const label of labels) label();
    },
  };
}
