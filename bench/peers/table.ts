import { median } from "../median.ts";

export interface Row {
  readonly about: string;
  readonly better: "more" | "less";
}

export interface LastColumn {
  readonly title: string;
  /** Text is aligned to the left. */
  readonly isText?: boolean;
  cellOf(row: Row): string;
}

export const more = (about: string): Row => ({ about, better: "more" });
export const less = (about: string): Row => ({ about, better: "less" });
export const rounded = (figure: number): string => figure.toLocaleString("en", { maximumSignificantDigits: 3 });

/** Figures with a column for each store. The last store is compared with the best of the others. */
export class Table {
  readonly titles: readonly string[];
  readonly #rows = new Map<string, Row & { readonly columns: number[][] }>();
  readonly #notes = new Set<string>();

  constructor(stores: readonly { title: string }[]) {
    this.titles = stores.map(({ title }) => title);
  }

  /** A row without any figure is shown with dashes. */
  add(row: Row, { title }: { title: string }, figure: number | undefined): void {
    const found = this.#rows.get(row.about) ?? { ...row, columns: this.titles.map((): number[] => []) };
    this.#rows.set(row.about, found);
    if (figure !== undefined) found.columns[this.titles.indexOf(title)]?.push(figure);
  }

  note(text: string): void {
    this.#notes.add(text);
  }

  /** Says below the table why something is missing. */
  omit(what: string, reason: unknown): void {
    this.note(
      `Not measured: ${what} (${reason instanceof Error ? reason.message.trim().split("\n").at(-1) : reason}).`,
    );
  }

  medians({ about }: Row): (number | undefined)[] {
    return this.#rows.get(about)?.columns.map(median) ?? [];
  }

  markdown(last: readonly LastColumn[] = [this.#ratios()]): string {
    const head = ["", ...this.titles, ...last.map(({ title }) => title)];
    const rows = [...this.#rows.values()].map((row) => [
      row.about,
      ...row.columns.map(cellOf),
      ...last.map((column) => column.cellOf(row)),
    ]);
    const rules = ["---", ...this.titles.map(() => "--:"), ...last.map(({ isText }) => (isText ? "---" : "--:"))];
    const lines = [head, rules, ...rows].map((cells) => `| ${cells.join(" | ")} |`);
    return [lines.join("\n"), ...this.#notes].join("\n\n");
  }

  #ratios(): LastColumn {
    return {
      title: `${this.titles.at(-1)} ÷ ${this.titles.length === 2 ? this.titles[0] : "best other"}`,
      cellOf: (row) => this.#ratio(row),
    };
  }

  #ratio(row: Row): string {
    const medians = this.medians(row);
    const [last, others] = [medians.at(-1), medians.slice(0, -1).filter((figure) => figure !== undefined)];
    if (last === undefined || others.length === 0) return "–";
    const best = row.better === "more" ? Math.max(...others) : Math.min(...others);
    if (best === 0) return row.better === "less" && last > 0 ? "behind" : "–";
    const ratio = (last / best).toFixed(2);
    return (row.better === "more" ? Number(ratio) < 1 : Number(ratio) > 1) ? `${ratio}, behind` : ratio;
  }
}

function cellOf(figures: readonly number[]): string {
  const middle = median(figures);
  if (middle === undefined) return "–";
  const range = figures.length > 1 ? ` (${rounded(Math.min(...figures))}–${rounded(Math.max(...figures))})` : "";
  return `${rounded(middle)}${range}`;
}
