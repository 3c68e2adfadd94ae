/** Seeds with replicas. ../../schedules/sites.ci.test.ts has the cases that run for each commit. */
import { expect, test } from "vitest";
import { effort } from "../../../support/effort.ts";
import { passing, simulator } from "../../bundled.ts";
import { playEpisode } from "../play-episode.ts";

const PATIENT = { timeout: 900_000 };

for (const episode of [...simulator.SITE_EPISODES, ...effort([], simulator.EPISODES)]) {
  test(`with replicas: ${episode.name}`, PATIENT, async () => {
    const { checked } = await playEpisode(episode, { archives: false, replicas: 2, hasPriorities: true });
    expect(checked["votes compared with roles"]).toBeGreaterThan(0);
  });
}

test.for([
  { work: "forcing", changes: 50, stride: effort(9, 1) },
  { work: "following", changes: 80, stride: effort(9, 1) },
  { work: "retiring", changes: 2, stride: 1 },
])("a failover survives a crash while $work", PATIENT, async ({ work, changes, stride }) => {
  const aim = { only: "lost site", episodes: 1, founders: 1, members: 1, replicas: 2, archives: false, faults: [] };
  for (let change = 1; change <= changes; change += stride) {
    const { checked } = passing(await simulator.runJoining("crashes", {}, { ...aim, crash: { work, change } }));
    expect(checked[`crashes while ${work}`], `at change ${change}`).toBeGreaterThan(0);
  }
});
