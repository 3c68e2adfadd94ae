/** Draws all cells, with Quorate beside etcd. */
import { type Cell, CLIENTS, COLUMNS, GRACE_MS, LAG_MS } from "../../test/chaos/lasting/cells.ts";
import { LASTING_FAULTS } from "../../test/chaos/lasting/faults.ts";
import { ROWS } from "../../test/chaos/lasting/rows.ts";
import { text } from "../plot.ts";
import { find, isServed, type Measured, SYSTEMS, type System, scoreOf, TITLES, validCells } from "./measured.ts";

const MARGIN = 16;
const LEFT = 270;
const TOP = 106;
const CELL = { width: 64, height: 20 };
const GAP = 6;
const PANEL = COLUMNS.length * CELL.width + GAP + MARGIN;
const WIDTH = LEFT + SYSTEMS.length * PANEL;
const COLOURS = { served: "#cfe9d6", missed: "#b5482d", unknown: "#e4e4e4", text: "#1a1a1a" };
const CENTRED = 'text-anchor="middle"';
const LEGEND = [
  "✓: no call failed, no watch was behind, and no lease was lost.",
  `33%: the share of calls that failed. W: a watch was more than ${LAG_MS / 1_000} s behind. L: a lease was lost.`,
];

/** The two rows of a fault stay together. */
const topOf = (row: number): number => TOP + row * CELL.height + Math.floor(row / 2) * GAP;

function lookOf(cell: Cell | undefined): { label: string; fill: string; ink: string } {
  if (cell === undefined) return { label: "no data", fill: COLOURS.unknown, ink: COLOURS.text };
  if (isServed(cell)) return { label: "✓", fill: COLOURS.served, ink: COLOURS.text };
  const marks = [
    cell.failed > 0 && `${Math.max(1, Math.round((100 * cell.failed) / cell.calls))}%`,
    (cell.lagMs > LAG_MS || cell.lostWatches > 0) && "W",
    cell.lostLeases > 0 && "L",
  ];
  return { label: marks.filter(Boolean).join(" "), fill: COLOURS.missed, ink: "#ffffff" };
}

function panelOf(all: readonly Measured[], system: System, left: number): string[] {
  const title = `${TITLES[system]}: served in ${scoreOf(all, system)} cells`;
  const parts = [text(left + (PANEL - MARGIN) / 2, TOP - 48, title, `${CENTRED} font-size="14" font-weight="600"`)];
  for (const [column, { client, route }] of COLUMNS.entries()) {
    const x = left + column * CELL.width + (route === "balancer" ? GAP : 0);
    const middle = x + CELL.width / 2;
    const group = route === "balancer" ? "one balancer" : "three endpoints";
    if (client === CLIENTS[1]) parts.push(text(middle, TOP - 26, group, `${CENTRED} font-weight="600"`));
    parts.push(text(middle, TOP - 8, client, CENTRED));
    for (const [index, row] of ROWS.entries()) {
      const { label, fill, ink } = lookOf(validCells(find(all, system, row))[column]);
      const y = topOf(index);
      const box = `<rect x="${x}" y="${y}" width="${CELL.width - 1}" height="${CELL.height - 1}" fill="${fill}"/>`;
      parts.push(box + text(middle, y + 14, label, `${CENTRED} font-size="11" fill="${ink}"`));
    }
  }
  return parts;
}

export function pictureOf(all: readonly Measured[]): string {
  const title = `One of three members has a lasting fault. Are the clients served from ${GRACE_MS / 1_000} s on?`;
  const bottom = topOf(ROWS.length);
  const height = bottom + LEGEND.length * CELL.height + MARGIN;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}"`,
    `  font-family="system-ui, sans-serif" font-size="12" fill="${COLOURS.text}" role="img">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#ffffff"/>`,
    text(MARGIN, 28, title, 'font-size="16" font-weight="600"'),
    ...ROWS.flatMap(({ fault, role }, index) => [
      ...(role === "leader" ? [text(MARGIN, topOf(index) + 24, LASTING_FAULTS[fault].title)] : []),
      text(LEFT - 8, topOf(index) + 14, role, 'text-anchor="end" fill="#555555"'),
    ]),
    ...SYSTEMS.flatMap((system, index) => panelOf(all, system, LEFT + index * PANEL)),
    ...LEGEND.map((line, index) => text(LEFT, bottom + 16 + index * CELL.height, line)),
    "</svg>",
    "",
  ].join("\n");
}
