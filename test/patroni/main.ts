/** node scripts/test/patroni.mjs [options]: see USAGE. */
import { parseArgs } from "node:util";
import { type Report, runPatroni } from "./run.ts";

const USAGE = `usage: node scripts/test/patroni.mjs [options]
Two PostgreSQL nodes, kept available by Patroni, which uses three Quorate
members. Kills the leader of Quorate and then the primary, again and again.
  --minutes N               of writes (5)
  --commits-per-second N    (20)
Exit code 1: an acknowledged commit was lost, or two nodes accepted writes at
the same time. 2: wrong words, a signal, or something did not start.
`;
const BROKEN = 1;
const UNKNOWN = 2;
const LABEL_WIDTH = 32;

async function main(words: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      minutes: { type: "string", default: "5" },
      "commits-per-second": { type: "string", default: "20" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const plan = { minutes: numberOf(values.minutes), commitsPerSecond: numberOf(values["commits-per-second"]) };
  const report = await runPatroni(plan, say);
  process.stdout.write(`${describe(report)}\n`);
  return report.problems.length > 0 ? BROKEN : 0;
}

function describe({ title, rows, problems }: Report): string {
  const figures = rows.map(([label, value]) => `${label.padEnd(LABEL_WIDTH)}${value}`);
  const verdict = problems.length === 0 ? "every promise kept" : `BROKEN: ${problems.length}`;
  return [title, ...figures, verdict, ...problems].join("\n  ");
}

function say(line: string): void {
  process.stderr.write(`${new Date().toISOString().slice(11, 19)} ${line}\n`);
}

function numberOf(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1) throw new Error(`not a whole number above 0: ${text}`);
  return value;
}

for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(UNKNOWN));
try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = UNKNOWN;
}
