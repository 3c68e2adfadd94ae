import { expect, test } from "vitest";
import { runPassing } from "./bundled.ts";
import { EPISODES, withSlowLeaders } from "./slow-leader.ts";
import { drawPlan } from "./swarm.ts";

test.each([1, 3, 5])("slow and paused leaders in a cluster of %i", async (members) => {
  const plan = withSlowLeaders({ ...drawPlan(`slow ${members}`), members, preVote: true });
  const { failure, faults } = await runPassing(plan);
  expect(failure).toBeUndefined();
  for (const episode of EPISODES) expect(faults[`slow leader: ${episode}`]).toBe(1);
});

test("leases do not age while the event loop of the leader is blocked", async () => {
  expect((await runPassing(withSlowLeaders(drawPlan("2612270143")))).failure).toBeUndefined();
});
