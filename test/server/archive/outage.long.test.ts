import { expect, test, vi } from "vitest";
import { readCatalogs } from "../../../src/server/archive/catalog.ts";
import { simulator } from "../../simulator/bundled.ts";
import type { Pod } from "../../simulator/joining/fleet.ts";
import { drawSetup } from "../../simulator/joining/scene.ts";
import { converge, writeAt } from "../../simulator/joining/stage.ts";

const { World, createStage } = simulator;

/** Enough for an election and several rounds of the archive, in simulated time. */
const SETTLE_MS = 20_000;

test("members that restart in turn during a long outage continue their timeline", { timeout: 300_000 }, async () => {
  const failures: unknown[] = [];
  const fail = (_: unknown, failure: unknown): void => {
    failures.push(failure);
    world.finish();
  };
  const world = new World(fail);
  const settings = { archives: true, intervalSeconds: 1, retentionSeconds: 86_400 };
  const stage = createStage("1", { ...drawSetup("1"), ...settings, founders: 2, members: 2, faults: [] }, world, fail);
  const { archive, fleet, sleep } = stage;
  Object.assign(stage.hardware, { keepSegments: 1, segmentBytes: 4_096, windowEntries: 10 });
  const [leader, follower] = fleet.initialMembers() as [Pod, Pod];
  // The leader wins again after its first restart. So one member must learn the last writer as a leader, and one as a follower.
  leader.flags = { "election-timeout": "500" };
  follower.flags = { "election-timeout": "5000" };
  const { stored } = archive;
  const seals = () => [...stored.objects.keys()].filter((path) => path.includes("/seals/")).length;

  const play = async () => {
    for (const pod of [leader, follower]) fleet.switchOn(pod);
    await converge(stage, "the bootstrap");
    await sleep(SETTLE_MS);
    // The outage begins before the leader sees its next seal. So only the writer's name in that seal shows whose it is.
    const [list, confirmed] = [stored.list.bind(stored), seals()];
    const outage = vi
      .spyOn(stored, "list")
      .mockImplementation((...call) => (seals() > confirmed ? Promise.reject(new Error("away")) : list(...call)));
    await writeAt(stage, [leader]);
    await sleep(SETTLE_MS);
    for (let count = 0; count < 1_000; count++) await writeAt(stage, [leader]);
    for (const pod of [leader, follower, leader]) {
      pod.process?.end("kill");
      await sleep(SETTLE_MS);
    }
    outage.mockRestore();
    await sleep(4 * SETTLE_MS);
    world.finish();
  };
  world.schedule(undefined, 0, "begin", () => void play());
  await world.run();
  expect(failures).toEqual([]);
  // The gap shows that the leader's log no longer had the end of the archive.
  const gaps = (await readCatalogs(stored)).map(({ bases }) => bases.map(({ followsGap }) => followsGap));
  expect(gaps).toEqual([[false, true]]);
});
