import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { describeGrowth } from "./aging/heap-census.ts";
import { type Measure, measure, type Sample } from "./aging/measures.ts";
import { fillRowCaches, rest } from "./aging/rest.ts";
import { Site } from "./aging/site.ts";
import { Traffic } from "./aging/traffic.ts";

/** Of all periods together. The bounds stay the same, so a longer run finds smaller leaks. */
const PROGRAMS = Number(process.env["AGING_PROGRAMS"] || 3_000);
/** The first one is the warm-up. */
const PERIODS = 4;

/**
 * How much more a member may hold after the last period than after the warm-up. The bounds leave room for idle
 * connections between members, whose number varies by about 20.
 */
const BOUNDS: Record<Measure, number> = {
  // In the default run, this is 220 bytes for each program, or 900 if only the member that serves it leaks.
  heapBytes: 500_000,
  // The log allocates buffers of up to 4 MiB when it needs them. Many small buffers also count in the heap.
  bufferBytes: 8 << 20,
  descriptors: 60,
  handles: 60,
  timers: 60,
  series: 100,
  files: 10,
};

test(
  `members are level after ${PROGRAMS} short-lived programs and many changes of the leader`,
  async () => {
    const site = new Site();
    await site.start();
    await fillRowCaches(site);
    const { members } = site.cluster;
    const traffic = new Traffic(site);
    const periods: Sample[][] = [];
    for (let period = 1; period <= PERIODS; period++) {
      await traffic.run(Math.ceil(PROGRAMS / PERIODS));
      await rest(site, traffic);
      const samples = await Promise.all(members.map((member) => measure(site, member)));
      periods.push(samples);
      console.log(`period ${period} of ${PERIODS}`);
      console.table(Object.fromEntries(samples.map(({ name, values }) => [name, values])));
    }
    console.log("attempts that were repeated:", traffic.failures);

    const first = must(periods[0], "the warm-up");
    const last = must(periods.at(-1), "the last period");
    const leaks = last.flatMap((after, i) => leaksBetween(must(first[i], "a sample"), after));
    expect(leaks, leaks.join("\n")).toHaveLength(0);
  },
  // A machine that is busy with other work needs up to a second for a program.
  3_600_000 + PROGRAMS * 2_000,
);

function leaksBetween(before: Sample, after: Sample): string[] {
  return (Object.keys(BOUNDS) as Measure[]).flatMap((what) => {
    const growth = after.values[what] - before.values[what];
    if (growth <= BOUNDS[what]) return [];
    const leak = `${after.name}: ${what} has grown by ${growth}, and the bound is ${BOUNDS[what]}`;
    return what === "heapBytes" ? `${leak}\n${describeGrowth(before.census, after.census)}` : leak;
  });
}
