import { expect, test } from "vitest";
import { simulator } from "../bundled.ts";
import { drawSetup } from "./scene.ts";

const { World, createStage } = simulator;

test("five idle members make fewer than 5,000 requests to their archive in a day", { timeout: 600_000 }, async () => {
  const failures: unknown[] = [];
  const world = new World((_, error) => failures.push(error));
  const settings = { archives: true, intervalSeconds: 5, retentionSeconds: 7 * 86_400 };
  const setup = { ...drawSetup("1"), ...settings, founders: 5, members: 5, faults: [] };
  const { archive, fleet, sleep } = createStage("1", setup, world, (_, message) => failures.push(message));
  let verifiedAgoMs: number | undefined;
  const play = async () => {
    for (const pod of fleet.initialMembers()) {
      // With the usual timing, the heartbeats of a day would take an hour to simulate.
      pod.flags = { "heartbeat-interval": "10000", "election-timeout": "50000" };
      fleet.switchOn(pod);
    }
    await sleep(24 * 3_600_000);
    verifiedAgoMs = fleet.initialMembers()[0]?.process?.server?.measure().archive?.verified?.agoMs;
    world.finish();
  };
  world.schedule(undefined, 0, "begin", () => void play());
  await world.run();
  console.log(`${archive.calls} requests`);
  expect(failures).toEqual([]);
  expect(verifiedAgoMs).toBeLessThan(13 * 3_600_000);
  expect(archive.calls).toBeLessThan(5_000);
});
