export interface Table {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** The characters for lines, and those for the left, middle and right corners of each rule. */
const BORDERS = {
  unicode: { dash: "─", bar: "│", top: "┌┬┐", middle: "├┼┤", bottom: "└┴┘" },
  ascii: { dash: "-", bar: "|", top: "+++", middle: "+++", bottom: "+++" },
};

/** Draws a table as etcdctl and etcdutl do: the head centered and in capitals, the cells on the right. */
export function tableText({ head, rows }: Table, border: keyof typeof BORDERS = "unicode"): string {
  const { dash, bar, top, middle, bottom } = BORDERS[border];
  const titles = head.map((title) => title.replaceAll("_", " ").toUpperCase());
  const widths = titles.map((title, column) =>
    Math.max(...[title, ...rows.map((row) => row[column] ?? "")].map(widthOf)),
  );
  const rule = ([left, cross, right]: string): string =>
    `${left}${widths.map((width) => dash.repeat(width + 2)).join(cross)}${right}\n`;
  const line = (cells: readonly string[]): string => `${bar} ${cells.join(` ${bar} `)} ${bar}\n`;
  const centered = titles.map((title, column) => {
    const space = (widths[column] as number) - widthOf(title);
    return `${" ".repeat(Math.floor(space / 2))}${title}${" ".repeat(Math.ceil(space / 2))}`;
  });
  const body = rows.map((row) =>
    line(widths.map((width, column) => " ".repeat(width - widthOf(row[column] ?? "")) + (row[column] ?? ""))),
  );
  return [rule(top), line(centered), ...(rows.length > 0 ? [rule(middle), ...body] : []), rule(bottom)].join("");
}

const widthOf = (text: string): number => [...text].length;
