/** The output formats of etcdutl, so that programs that read its output also work with Quorate. */
import { UsageError } from "./command-line.ts";

export type OutputFormat = "simple" | "json" | "table" | "fields";

/** One value of a result, with its name in each format. */
export interface OutputField {
  readonly json: string;
  readonly label: string;
  readonly heading: string;
  readonly value: number | string;
  /** For people, in the formats `simple` and `table`. By default it is the value. */
  readonly text?: string;
}

/** Throws UsageError. */
export function outputFormatOf(name: string): OutputFormat {
  if (name === "simple" || name === "json" || name === "table" || name === "fields") return name;
  throw new UsageError(`unsupported output format "${name}": use simple, json, table or fields`, 4);
}

/** Returns complete lines. */
export function written(format: OutputFormat, fields: readonly OutputField[]): string {
  const texts = fields.map(({ value, text }) => text ?? String(value));
  switch (format) {
    case "simple":
      return `${texts.join(", ")}\n`;
    case "json":
      return `${JSON.stringify(Object.fromEntries(fields.map(({ json, value }) => [json, value])))}\n`;
    case "fields":
      return fields.map(({ label, value }) => `"${label}" : ${value}\n`).join("");
    case "table":
      return tableOf(
        fields.map(({ heading }) => heading.toUpperCase()),
        texts,
      );
  }
}

function tableOf(headings: readonly string[], cells: readonly string[]): string {
  const widths = headings.map((heading, i) => Math.max(heading.length, cells[i]?.length ?? 0));
  const row = (texts: readonly string[]): string => `| ${texts.join(" | ")} |\n`;
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+\n`;
  const centered = headings.map((heading, i) => {
    const width = widths[i] as number;
    return heading.padStart(heading.length + Math.floor((width - heading.length) / 2)).padEnd(width);
  });
  return rule + row(centered) + rule + row(cells.map((cell, i) => cell.padStart(widths[i] as number))) + rule;
}
