/**
 * Writes the tables of metrics in docs/metrics.md. It reads the source, because a running member has only the metrics of its own
 * settings. test/e2e/monitoring/metrics.long.test.ts compares the page with a running member.
 */
import { readdirSync, readFileSync } from "node:fs";
import { writeGeneratedPart } from "./generated-file.ts";

const FOLDER = new URL("../../src/server/client-port/metrics/", import.meta.url);
/** The call that sets the type of the next metrics, or the name of a metric with its help. */
const DECLARATION = /\b(gauge|counter|histogram)\b(?=\(|",)|"([a-z]+_\w+)",\s*"((?:[^"\\]|\\.)+\.)"/g;

function rowsOf(file: string): string[] {
  const rows: string[] = [];
  let type: string | undefined;
  for (const [, newType, name, help] of readFileSync(new URL(file, FOLDER), "utf8").matchAll(DECLARATION)) {
    type = newType ?? type;
    if (name === undefined) continue;
    if (type === undefined) throw new Error(`${file} does not say which type the metric ${name} has`);
    rows.push(`| \`${name}\` | ${type} | ${JSON.parse(`"${help}"`)} |`);
  }
  return rows;
}

const rows = readdirSync(FOLDER).flatMap(rowsOf).toSorted();
const isOwn = (row: string): boolean => row.startsWith("| `quorate_");
const section = (title: string, own: readonly string[]): string =>
  [`## ${title}`, "", "| Metric | Type | Value |", "|---|---|---|", ...own, ""].join("\n");

const sections = [
  section("Metrics of Quorate", rows.filter(isOwn)),
  section(
    "Metrics with the usual names",
    rows.filter((row) => !isOwn(row)),
  ),
];
writeGeneratedPart("docs/metrics.md", "metrics", sections.join("\n"));
