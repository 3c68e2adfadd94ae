import { expect, test } from "vitest";
import { durationText, SlowSteps } from "../../../src/platform/metrics/slow-steps.ts";

test("a slow request gets the parts of the steps that fall into its time, and no part twice", () => {
  const steps = new SlowSteps();
  steps.add("sync the log", 0, 100);
  steps.add("sync the log", 80, 300);
  steps.add("apply", 250, 2_000);
  steps.add("apply", 3_000, 3_005);
  expect(steps.between(50, 1_500)).toEqual({ "sync the log": "250ms", apply: "1.25s" });
  expect(steps.between(2_500, 4_000)).toEqual({});
});

test("durations are in Go's notation", () => {
  const texts = [0.0125, 350.2, 999.9999, 1_500, 61_000].map(durationText);
  expect(texts).toEqual(["0.013ms", "350.2ms", "1000ms", "1.5s", "61s"]);
});
