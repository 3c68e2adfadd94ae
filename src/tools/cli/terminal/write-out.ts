/** The output formats of etcdutl, so that programs that read its output also work with Quorate. */

import { CommandFailure, Exit } from "../failure.ts";
import { tableText } from "./table.ts";

export type OutputFormat = "simple" | "json" | "table" | "fields";

/** One value of a result, with its name in each format. */
export interface OutputField {
  readonly json: string;
  readonly label: string;
  /** In a table. By default it is the label. */
  readonly heading?: string;
  readonly value: number | string;
  /** For people, in the formats `simple` and `table`. By default it is the value. */
  readonly text?: string;
}

/** Throws CommandFailure. */
export function outputFormatOf(name: string): OutputFormat {
  if (name === "simple" || name === "json" || name === "table" || name === "fields") return name;
  throw new CommandFailure(Exit.badFeature, `unsupported output format "${name}": use simple, json, table or fields`);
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
      return tableText({ head: fields.map(({ label, heading = label }) => heading), rows: [texts] }, "ascii");
  }
}
