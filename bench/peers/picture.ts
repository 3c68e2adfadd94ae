import { text } from "../svg-text.ts";
import { type Row, rounded, type Table } from "./table.ts";

const [PANEL_WIDTH, MARGIN, LABEL_WIDTH, BAR_WIDTH] = [420, 16, 115, 220];
const [HEAD, LINE] = [58, 22];

/** Draws a panel for each row, two side by side, with a bar for each store. */
export function pictureOf(caption: string, table: Table, wanted: readonly Row[]): string {
  const rows = wanted.filter((row) => table.medians(row).length > 0);
  const panelHeight = HEAD + LINE * table.titles.length;
  const [width, height] = [2 * PANEL_WIDTH, Math.ceil(rows.length / 2) * panelHeight + MARGIN];
  const panels = rows.flatMap((row, place) => {
    const [left, top] = [MARGIN + (place % 2) * PANEL_WIDTH, Math.floor(place / 2) * panelHeight];
    const medians = table.medians(row);
    const largest = Math.max(...medians.map((figure) => figure ?? 0));
    const bars = table.titles.flatMap((title, i) => {
      const [x, y, figure] = [left + LABEL_WIDTH, top + HEAD + i * LINE, medians[i]];
      const length = Math.ceil((BAR_WIDTH * (figure ?? 0)) / largest);
      return [
        text(left, y + 11, title),
        `<rect x="${x}" y="${y}" width="${length}" height="14" fill="${title === "Quorate" ? "#2563a8" : "#a9b1ba"}"/>`,
        text(x + length + 6, y + 11, figure === undefined ? "not measured" : rounded(figure)),
      ];
    });
    return [
      text(left, top + 30, row.about, 'font-weight="600"'),
      text(left, top + 46, `${row.better} is better`, 'fill="#555555"'),
      ...bars,
    ];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}"`,
    '  font-family="system-ui, sans-serif" font-size="12" fill="#1a1a1a" role="img">',
    `<title>${caption}</title>`,
    `<rect width="${width}" height="${height}" fill="#ffffff"/>`,
    ...panels,
    "</svg>\n",
  ].join("\n");
}
