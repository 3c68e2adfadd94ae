/** Runs one search in a process of its own, which has its own limit of memory. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { Configuration } from "./configuration.ts";
import { startCoverage } from "./coverage.ts";
import type { Limits, Result } from "./search.ts";

export interface Task {
  /** The path of search.ts, bundled with the core or with a mutant of it. */
  readonly bundle: string;
  readonly configuration: Configuration;
  readonly limits: Limits;
}

export interface Outcome extends Result {
  readonly ran: readonly Uint8Array[];
  readonly seconds: number;
  readonly bytes: number;
}

const PROGRESS_MS = 30_000;

process.once("message", ({ bundle, configuration, limits }: Task) => {
  const ranSince = startCoverage(bundle, readFileSync(bundle, "utf8").length);
  const { search } = createRequire(import.meta.url)(bundle) as typeof import("./search.ts");
  const atLoad = ranSince();
  let reportedAt = 0;
  const result = search(configuration, limits, (states) => {
    // What only the setup has run does not count as reached.
    if (states === 1) ranSince();
    if (performance.now() < reportedAt + PROGRESS_MS) return;
    reportedAt = performance.now();
    console.error(`(${configuration.name}: ${states.toLocaleString("en")} states so far)`);
  });
  const bytes = process.resourceUsage().maxRSS * 1_024;
  const outcome: Outcome = { ...result, ran: [atLoad, ranSince()], seconds: process.uptime(), bytes };
  process.send?.(outcome, () => process.disconnect());
});
