import { expect, test } from "vitest";
import { runPassing } from "./bundled.ts";
import {
  EXPECTED_OF_LASTING_FAULTS,
  EXPECTED_OF_RARE_REQUESTS,
  EXPECTED_OF_ROLES,
  EXPECTED_OF_STRANDED_LEADERS,
} from "./expected-looks.ts";
import { LASTING_FAULTS } from "./lasting/faults.ts";
import { withEpisodes, withLastingFaults } from "./lasting/plan.ts";
import { directed } from "./mutants/mutant.ts";
import { interruptedEntries } from "./mutants/plans.ts";
import { mutantNamed } from "./mutants/table.ts";
import { withPriorities, withReplicas } from "./roles.ts";
import { countOf, INTERRUPTIONS } from "./sliced-entries.ts";
import { EPISODES, withSlowLeaders } from "./slow-leader.ts";
import { withStrandedLeaders } from "./stranded-leader.ts";
import { drawPlan, type Plan } from "./swarm.ts";

const withRareRequests = (plan: Plan): Plan => ({ ...plan, safetyMs: 20_000, rareRequests: true });
const withRoles = (plan: Plan): Plan => withPriorities(withReplicas({ ...plan, safetyMs: 20_000 }));

test.each([
  ["leaders that are partitioned with their learners", withStrandedLeaders, EXPECTED_OF_STRANDED_LEADERS],
  ["lasting faults", withLastingFaults, EXPECTED_OF_LASTING_FAULTS],
  ["rare requests", withRareRequests, EXPECTED_OF_RARE_REQUESTS],
  ["priorities and replicas", withRoles, EXPECTED_OF_ROLES],
])("seeds with %s pass, and reach each of their checks", async (_name, direct, expected) => {
  let missing = Object.keys(expected);
  for (let seed = 1; seed <= 20 && missing.length > 0; seed++) {
    const { checked } = await runPassing(direct(drawPlan(`${seed}`)));
    missing = missing.filter((name) => !checked[name]);
  }
  expect(missing).toEqual([]);
});

test("entries that are applied in slices survive every kind of interruption", async () => {
  let missing = [...INTERRUPTIONS];
  for (let seed = 5; seed <= 40 && missing.length > 0; seed++) {
    const { checked } = await runPassing(interruptedEntries({ ...drawPlan(`${seed}`), archive: undefined }));
    missing = missing.filter((interruption) => !checked[countOf(interruption)]);
  }
  expect(missing).toEqual([]);
});

test.each([1, 3, 5])("slow and paused leaders in a cluster of %i", async (members) => {
  const { faults } = await runPassing(withSlowLeaders({ ...drawPlan(`slow ${members}`), members, preVote: true }));
  for (const episode of EPISODES) expect(faults[`slow leader: ${episode}`]).toBe(1);
});

test.each(LASTING_FAULTS)("the others serve while the leader has a lasting fault: %s", async (fault) => {
  const { checked } = await runPassing(withEpisodes(drawPlan(fault), 3, [[["leader", fault]]]));
  expect(checked["lasting faults: majorities that serve"]).toBe(1);
});

test("a stop may give up on a disk that stalls again and again", async () => {
  const plan: Plan = {
    ...drawPlan("1024171387522"),
    members: 1,
    faults: ["stalledDisk", "stop"],
    faultEveryMs: 50,
    safetyMs: 40_000,
  };
  expect((await runPassing(plan)).faults["the disk outlasted a stop"]).toBeGreaterThan(0);
});

test("no renewed lease expires while the event loop of the leader is blocked", async () => {
  const plan = directed(mutantNamed("lease-clock-runs-during-blocks"), drawPlan("1"));
  expect((await runPassing(plan)).faults["slow leader: loop is blocked"]).toBe(4);
});
