import { describe, expect, test } from "vitest";
import { type FirstRun, firstSecondsText, missedSeconds } from "../../bench/first-seconds.ts";

function runOf(maker: FirstRun["maker"], rates: readonly number[], faults: readonly string[] = []): FirstRun {
  return { maker, seconds: rates.map((perSecond) => ({ perSecond, cpu: 1e6 / perSecond })), faults };
}

describe("the first seconds of new members", () => {
  const runs = [
    runOf("quorate", [400, 900, 2_000]),
    runOf("etcd", [1_000, 1_000, 1_000]),
    runOf("quorate", [500, 100, 2_500]),
    runOf("etcd", [1_000, 1_000, 1_000]),
    runOf("quorate", [5_000, 950, 1_000]),
    runOf("etcd", [100, 1_000, 1_000]),
  ];

  test("are compared one by one, by the medians of the rounds", () => {
    const text = firstSecondsText(runs);
    expect(text).toMatch(/^puts per second, Quorate +500 +900 +2,000$/m);
    expect(text).toMatch(/^puts per second, ratio +0\.50 +0\.90 +2\.00$/m);
    expect(text).toMatch(/^CPU µs per put, ratio +2\.00 +1\.11 +0\.50$/m);
    expect(missedSeconds(runs)).toEqual([1]);
  });

  test("have no ratio without etcd", () => {
    const alone = runs.filter(({ maker }) => maker === "quorate");
    expect(firstSecondsText(alone)).toMatch(/^puts per second, ratio +- +- +-$/m);
    expect(missedSeconds(alone)).toEqual([]);
  });

  test("are not valid after a fault", () => {
    expect(firstSecondsText([runOf("etcd", [1], ["1 calls ended with 14"])])).toContain(
      "NOT VALID: etcd: 1 calls ended with 14",
    );
  });
});
