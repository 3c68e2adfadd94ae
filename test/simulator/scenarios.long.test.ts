import { expect, test } from "vitest";
import { runPassing } from "./bundled.ts";
import { EXPECTED_OF_RARE_REQUESTS, EXPECTED_OF_STRANDED_LEADERS } from "./expected-looks.ts";
import { withStrandedLeaders } from "./stranded-leader.ts";
import { drawPlan, type Plan } from "./swarm.ts";

const withRareRequests = (plan: Plan): Plan => ({ ...plan, safetyMs: 20_000, rareRequests: true });

test.each([
  ["leaders that are cut off with their learners", withStrandedLeaders, EXPECTED_OF_STRANDED_LEADERS],
  ["rare requests", withRareRequests, EXPECTED_OF_RARE_REQUESTS],
])("seeds with %s pass, and reach each of their checks", { timeout: 400_000 }, async (_name, direct, expected) => {
  let missing = Object.keys(expected);
  for (let seed = 1; seed <= 20 && missing.length > 0; seed++) {
    const { checked } = await runPassing(direct(drawPlan(`${seed}`)));
    missing = missing.filter((name) => !checked[name]);
  }
  expect(missing).toEqual([]);
});
