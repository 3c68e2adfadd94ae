import { expect, test } from "vitest";
import { Campaign, type CampaignOptions } from "./campaign.ts";
import type { RunResult } from "./run.ts";
import { addTo, createSummary, describe, type Summary, shortfall } from "./summary.ts";

const RESULT: RunResult = {
  seed: "7",
  traceHash: "aa",
  simulatedMs: 60_000,
  faultyMs: 45_000,
  cpuMs: 500,
  events: 10,
  operations: { put: 60, range: 40 },
  checked: { "watch: events": 5 },
  faults: { kill: 2 },
  failure: undefined,
  plan: "",
  lastLines: [],
};

/** Reports success for every seed, except that it exits at "die" and never responds to "hang". */
const WORKER = `
require("node:readline").createInterface({ input: process.stdin }).on("line", (seed) => {
  console.log(seed);
  if (seed === "die") process.exit(3);
  if (seed === "hang") return;
  console.log(JSON.stringify({ result: { ...${JSON.stringify(RESULT)}, seed } }));
});
`;

function campaign(seeds: readonly string[], change: Partial<CampaignOptions> = {}): Campaign {
  return new Campaign({
    words: ["--eval", WORKER],
    ended: new AbortController().signal,
    seeds: { count: seeds.length, at: (position) => seeds[position] ?? "" },
    jobs: 1,
    until: Infinity,
    seedLimitMs: 60_000,
    onFailure: () => undefined,
    ...change,
  });
}

test("every seed runs once, distributed over all processes", async () => {
  const all = campaign(["1", "2", "3", "4", "5"], { jobs: 2 });
  await all.run();
  expect(all.summary).toMatchObject({ seeds: 5, simulatedMs: 5 * 60_000, failures: [] });
  expect(all.progress()).toMatch(/^5 of 5 seeds, 0\.08 h, \d+ s a second, 0 failures, 0\.0 min left$/);
});

test("the progress of a run that only its time limits has no total", () => {
  const timed = campaign([], { seeds: { count: Infinity, at: String }, until: Date.now() + 600_000 });
  expect(timed.progress()).toMatch(/^0 seeds, .* min left$/);
});

test("a seed whose process exits or hangs has failed, and the others continue", async () => {
  const failed: string[] = [];
  const all = campaign(["1", "die", "hang", "4"], { seedLimitMs: 4_000, onFailure: (seed) => failed.push(seed) });
  await all.run();
  expect(failed).toEqual(["die", "hang"]);
  expect(all.summary.seeds).toBe(4);
  expect(all.summary.failures).toEqual([
    { seed: "die", checker: "worker", message: "its process died" },
    { seed: "hang", checker: "worker", message: "it took more than 4000 ms" },
  ]);
});

test("an early end keeps the results so far, and ignores the running seeds", async () => {
  const ended = new AbortController();
  const all = campaign(["1", "hang", "3"], { ended: ended.signal });
  const running = all.run();
  while (all.summary.seeds === 0) await new Promise((resolve) => setTimeout(resolve, 10));
  ended.abort();
  await running;
  expect(all.summary).toMatchObject({ seeds: 1, failures: [] });
});

test("no seed starts after the time limit", async () => {
  const all = campaign(["1"], { until: Date.now() - 1 });
  await all.run();
  expect(all.summary.seeds).toBe(0);
});

function summaryOf(count: number, change: Partial<RunResult> = {}, again?: string): Summary {
  const summary = createSummary();
  for (let i = 0; i < count; i++) addTo(summary, { result: { ...RESULT, ...change }, again });
  return summary;
}

const LOOKS = { "watch: events": 4, "watch: fragments": 0 };
const LOOKED = { checked: { "watch: events": 5, "watch: fragments": 1 } };

test("a run with enough checks succeeds", () => {
  expect(shortfall(summaryOf(200, LOOKED), ["put", "range"], LOOKS)).toBeUndefined();
  expect(shortfall(summaryOf(1), ["put", "range", "txn"])).toBeUndefined();
});

test("a run without failures fails if it checked too little", () => {
  expect(shortfall(createSummary(), [])).toBe("no seed was run");
  expect(shortfall(summaryOf(20, { operations: { put: 10 } }), [])).toBe(
    "only 200 operations were answered in 20 seeds",
  );
  expect(shortfall(summaryOf(1, { operations: {} }), [])).toBe("no operation was answered");
  expect(shortfall(summaryOf(200, LOOKED), ["put", "txn"], LOOKS)).toBe(
    "no operation of these kinds was answered: txn",
  );
});

test("a missing checker, or one that sees almost nothing, is an error", () => {
  const few = "checkers had too little to look at: watch: events";
  expect(shortfall(summaryOf(200, { checked: {} }), [], LOOKS)).toBe(few);
  expect(shortfall(summaryOf(200, { checked: { "watch: events": 3 } }), [], LOOKS)).toBe(few);
  expect(shortfall(summaryOf(20), [], { "watch: events": 40 })).toBe(few);
  expect(shortfall(summaryOf(200), [], LOOKS)).toBe("checkers had nothing to look at: watch: fragments");
});

test("a short run need not draw what is rare", () => {
  expect(shortfall(summaryOf(199, { checked: {} }), ["txn"], LOOKS)).toBeUndefined();
  expect(shortfall(summaryOf(2, { operations: { put: 10 } }), [])).toBeUndefined();
});

test("a second run with a different trace is a failure", () => {
  expect(summaryOf(1, {}, "aa").failures).toEqual([]);
  expect(summaryOf(1, {}, "bb").failures).toEqual([
    { seed: "7", checker: "replay", message: "two runs of it differ: aa and bb" },
  ]);
});

test("the table is correct, and shows how to repeat failed seeds", () => {
  const failure = { checker: "watch", message: "an event is missing\nmore", at: 5 };
  const text = describe(summaryOf(2, { failure }), (seed) => `again ${seed}`);
  expect(text).toMatch(/^simulated time +0\.03 h, 60 s a seed$/m);
  expect(text).toMatch(/^ {2}while faults could strike +0\.03 h \(75 %\)$/m);
  expect(text).toMatch(/^events +20, 10 a seed$/m);
  expect(text).toMatch(/^trace hash +0{16}$/m);
  expect(text).toMatch(/^speed +120\.0 simulated seconds/m);
  expect(text).toMatch(/^ {2}put +120$/m);
  expect(text).toMatch(/^ {2}kill +4$/m);
  expect(text).toContain("7  watch: an event is missing\n      again 7");
});
