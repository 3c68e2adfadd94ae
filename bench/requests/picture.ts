/** Draws a bar for each row, from 1 (equal) to its ratio, on a logarithmic scale. The worst row comes first. */
import { median } from "../median.ts";
import { text } from "../svg-text.ts";

const [WIDTH, MARGIN, LEFT, RIGHT, TOP, LINE] = [760, 16, 190, 60, 84, 15];
/** Longer bars are cut, so that the ratios near 1 stay visible. */
const [LOWEST, HIGHEST] = [1 / 4, 8];
const COLOURS = { ahead: "#2563a8", behind: "#b5482d", axis: "#555555", grid: "#d9d9d9" };

function xOf(ratio: number): number {
  const shown = Math.min(HIGHEST, Math.max(LOWEST, ratio));
  return Math.round(LEFT + ((WIDTH - LEFT - RIGHT) * Math.log(shown / LOWEST)) / Math.log(HIGHEST / LOWEST));
}

export function ratiosPicture(caption: string, ratios: readonly { name: string; ratio: number }[]): string {
  const sorted = [...ratios].sort((a, b) => a.ratio - b.ratio);
  const bottom = TOP + LINE * sorted.length;
  const grid = [0.25, 0.5, 1, 2, 4, 8].flatMap((ratio) => [
    `<path d="M${xOf(ratio)} ${TOP - 4}V${bottom}" stroke="${ratio === 1 ? COLOURS.axis : COLOURS.grid}"/>`,
    text(xOf(ratio), TOP - 10, `${ratio}`, `text-anchor="middle" fill="${COLOURS.axis}"`),
  ]);
  const bars = sorted.flatMap(({ name, ratio }, i) => {
    const [y, from, to] = [TOP + LINE * i, Math.min(xOf(1), xOf(ratio)), Math.max(xOf(1), xOf(ratio))];
    const fill = ratio < 1 ? COLOURS.behind : COLOURS.ahead;
    return [
      text(MARGIN, y + 10, name),
      `<rect x="${from}" y="${y + 1}" width="${Math.max(1, to - from)}" height="10" fill="${fill}"/>`,
      ratio < 1
        ? text(from - 5, y + 10, ratio.toFixed(2), 'text-anchor="end"')
        : text(to + 5, y + 10, ratio.toFixed(2)),
    ];
  });
  const behind = sorted.filter(({ ratio }) => ratio < 1).length;
  const middle = median(sorted.map(({ ratio }) => ratio))?.toFixed(2) ?? "unknown";
  const summary = `More is better. Behind in ${behind} of ${sorted.length} rows. The median is ${middle}. Bars end at the edges of the scale.`;
  const height = bottom + MARGIN;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}"`,
    '  font-family="system-ui, sans-serif" font-size="11" fill="#1a1a1a" role="img">',
    `<title>${caption}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#ffffff"/>`,
    text(MARGIN, 28, caption, 'font-size="15" font-weight="600"'),
    text(MARGIN, 48, summary, `font-size="12" fill="${COLOURS.axis}"`),
    ...grid,
    ...bars,
    "</svg>\n",
  ].join("\n");
}
