/** node scripts/test/stress.mjs [watch|leases|data] [options]: see USAGE. */

import { parseArgs } from "node:util";
import { runProgram, UsageError, wholeNumber } from "../support/harness.ts";
import { now } from "./clock.ts";
import { runData } from "./data-run.ts";
import { runLeases } from "./lease-run.ts";
import { describe, type Report } from "./report.ts";
import { runWatch } from "./watch-run.ts";

const USAGE = `usage: node scripts/test/stress.mjs [watch|leases|data] [options]
  watch                 watchers under a steady load, a stream that stalls, a
                        compaction that overtakes it
  leases                very many leases, very many that end together, and a
                        leader that is lost meanwhile; both without a word
  data                  backup, restore and catching up with much data, beside
                        a real etcd (etcd, etcdctl, etcdutl on PATH)
  --watchers N          (1000)
  --puts-per-second N   (2000 for watch, 500 beside the leases)
  --seconds S           of watching (120)
  --leases N            alive together; a fifth of them ends together (100000)
  --mebibytes N         of data (1024)
  --value-bytes N       of each value (10240)
  --tls                 all connections use TLS, also those between members,
                        and each side requires a certificate
  --json                the figures as JSON
Exit code 1: something was lost, came twice or out of order, grew without
bound, or a lease ended early or stayed too long. 2: wrong words, a signal, or
a load that came to less than 90 % of the wanted rate.`;
const BROKEN = 1;
const UNKNOWN = 2;

/** The time to stop the members after a signal. */
const FAREWELL_MS = 15_000;

const PROGRESS_WIDTH = 79;
/** Without a terminal, only some lines of progress are printed. */
const LINE_EVERY_MS = 5_000;

let saidAt = 0;

function showProgress(line: string): void {
  const text = line.slice(0, PROGRESS_WIDTH);
  if (process.stderr.isTTY) process.stderr.write(`\r${text.padEnd(PROGRESS_WIDTH)}`);
  else if (now() - saidAt >= LINE_EVERY_MS) {
    saidAt = now();
    process.stderr.write(`${text}\n`);
  }
}

async function main(interrupted: AbortSignal): Promise<number> {
  // A call to a member that the same signal has ended may never return.
  interrupted.addEventListener("abort", () => setTimeout(() => process.exit(UNKNOWN), FAREWELL_MS).unref());
  // A run reports its progress all the time. A signal ends it there, so that it stops its members.
  const say = (line: string): void => {
    interrupted.throwIfAborted();
    showProgress(line);
  };
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      watchers: { type: "string", default: "1000" },
      "puts-per-second": { type: "string" },
      seconds: { type: "string", default: "120" },
      leases: { type: "string", default: "100000" },
      mebibytes: { type: "string", default: "1024" },
      "value-bytes": { type: "string", default: "10240" },
      tls: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
    },
  });
  const { tls: usesTls, json } = values;
  const number = (flag: Exclude<keyof typeof values, "tls" | "json">, fallback = "") =>
    wholeNumber(flag, values[flag] ?? fallback);
  const rate = (fallback: string) => ({ putsPerSecond: number("puts-per-second", fallback), usesTls });
  const runs: Record<string, () => Promise<Report>> = {
    watch: () =>
      runWatch({ watchers: number("watchers"), seconds: number("seconds"), judgesFigures: true, ...rate("2000") }, say),
    leases: () =>
      runLeases({ leases: number("leases"), shortTtlSeconds: 15, judgesFigures: true, ...rate("500") }, say),
    data: () => runData({ mebibytes: number("mebibytes"), valueBytes: number("value-bytes"), usesTls }, say),
  };
  const wanted = positionals.length === 0 ? ["watch", "leases"] : positionals;
  const unknown = wanted.find((word) => !Object.hasOwn(runs, word));
  if (unknown !== undefined) throw new UsageError(`what is ${unknown}?`);
  const reports: Report[] = [];
  for (const [name, run] of Object.entries(runs)) {
    if (!wanted.includes(name) || interrupted.aborted) continue;
    const report = await run();
    if (process.stderr.isTTY) process.stderr.write(`\r${"".padEnd(PROGRESS_WIDTH)}\r`);
    if (!json) console.log(`${describe(report)}\n`);
    reports.push(report);
  }
  if (json) console.log(JSON.stringify(reports, undefined, 2));
  if (interrupted.aborted) return UNKNOWN;
  if (reports.some(({ problems }) => problems.length > 0)) return BROKEN;
  return reports.some(({ isFarFromRate }) => isFarFromRate) ? UNKNOWN : 0;
}

await runProgram(USAGE, main);
