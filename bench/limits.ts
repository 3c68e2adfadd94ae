/**
 * Checks the limits on speed. Prints each figure with its limit, and exits with 1 if one is missed. Needs a quiet machine,
 * etcd for `distance`, and Chromium for `report`.
 *
 * usage: npm run bench -- --limits [NAME...]
 */
import { accounting } from "./limits/accounting.ts";
import { algorithms } from "./limits/algorithms.ts";
import { distance } from "./limits/distance.ts";
import type { Figures } from "./limits/figure.ts";
import { floods } from "./limits/floods.ts";
import { client, testing } from "./limits/library.ts";
import { defragment, shutdown } from "./limits/member.ts";
import { report } from "./limits/report-page.ts";

const GROUPS = new Map<string, () => Figures>(
  Object.entries({ shutdown, defragment, distance, client, testing, algorithms, accounting, report, floods }),
);

const names = process.argv.slice(2);
if (names.some((name) => !GROUPS.has(name))) {
  console.error(`usage: npm run bench -- --limits [NAME...]\nnames (default: all): ${[...GROUPS.keys()].join(" ")}`);
  process.exit(2);
}

for (const [group, measure] of GROUPS) {
  if (names.length > 0 && !names.includes(group)) continue;
  console.log(group);
  for await (const { name, value = Number.NaN, limit, unit } of measure()) {
    const isMet = value <= limit;
    if (!isMet) process.exitCode = 1;
    const [shown, allowed] = [value, limit].map((each) => `${Number(each.toFixed(each < 100 ? 2 : 0))} ${unit}`);
    console.log(`  ${isMet ? "ok    " : "MISSED"} ${name}: ${shown} (limit ${allowed})`);
  }
}
