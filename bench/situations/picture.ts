/** Draws a tile for each situation, in one row for each fault. The colour of a tile is its verdict. */
import { FAULT_NAMES } from "../../test/chaos/situations/faults.ts";
import { text } from "../svg-text.ts";
import { countOf, type Judged, labelsOf, VERDICTS, verdictsOf } from "./judged.ts";

const MARGIN = 16;
const LEFT = 124;
const TOP = 78;
const TILE = { width: 116, height: 34, gap: 3 };
const COLUMNS = 7;
const WIDTH = LEFT + COLUMNS * TILE.width + MARGIN;
const INK = "#1a1a1a";
/** The signs repeat the colours for readers who cannot tell the colours apart. */
const LOOKS: Readonly<Record<Judged["verdict"], { fill: string; ink: string; sign: string }>> = {
  better: { fill: "#2b7a4b", ink: "#ffffff", sign: "+" },
  equal: { fill: "#e4e4e4", ink: INK, sign: "=" },
  worse: { fill: "#b5482d", ink: "#ffffff", sign: "−" },
  wrong: { fill: INK, ink: "#ffffff", sign: "!" },
  invalid: { fill: "#f2d98c", ink: INK, sign: "?" },
};

function box(x: number, y: number, height: number, fill: string): string {
  return `<rect x="${x}" y="${y}" width="${TILE.width - TILE.gap}" height="${height - TILE.gap}" rx="3" fill="${fill}"/>`;
}

function tileOf({ situation, verdict }: Judged, x: number, y: number): string {
  const { fill, ink, sign } = LOOKS[verdict];
  const lines = labelsOf(situation).map((label, line) =>
    text(x + 22, y + 13 + 13 * line, label, `font-size="10" fill="${ink}"`),
  );
  return box(x, y, TILE.height, fill) + text(x + 6, y + 21, sign, `font-size="14" fill="${ink}"`) + lines.join("");
}

export function pictureOf(all: readonly Judged[]): string {
  const title = `How do clients fare with Quorate, compared with etcd? ${all.length} situations`;
  const parts = verdictsOf(all).map((verdict, index) => {
    const { fill, ink, sign } = LOOKS[verdict];
    const [x, label] = [LEFT + index * TILE.width, `${sign} ${verdict}: ${countOf(all, verdict)}`];
    return box(x, 40, 26, fill) + text(x + 6, 56, label, `font-weight="600" fill="${ink}"`);
  });
  let y = TOP;
  for (const fault of FAULT_NAMES) {
    const row = VERDICTS.flatMap((verdict) =>
      all.filter((judged) => judged.verdict === verdict && judged.situation.fault === fault),
    );
    if (row.length > 0) parts.push(text(MARGIN, y + 20, fault));
    for (const [index, judged] of row.entries()) {
      parts.push(tileOf(judged, LEFT + (index % COLUMNS) * TILE.width, y + Math.floor(index / COLUMNS) * TILE.height));
    }
    y += Math.ceil(row.length / COLUMNS) * TILE.height;
  }
  const height = y + MARGIN;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}"`,
    `  font-family="system-ui, sans-serif" font-size="12" fill="${INK}" role="img">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#ffffff"/>`,
    text(MARGIN, 28, title, 'font-size="16" font-weight="600"'),
    ...parts,
    "</svg>",
    "",
  ].join("\n");
}
