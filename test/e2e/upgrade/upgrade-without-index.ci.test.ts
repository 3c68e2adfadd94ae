import { expect, test } from "vitest";
import { expectAcknowledged, expectSameKeys } from "../../support/agreement.ts";
import { quorate } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { Load } from "../../support/load.ts";
import { metricsOf } from "../../support/metrics.ts";
import { releasedCommand } from "../../support/released-version.ts";
import { changeLargest, filesIn, flipped, stateOf } from "../damage/damage.ts";

test("a cluster of 0.2.0 heals without index files during its upgrade, and gets a timeline id", {
  timeout: 400_000,
}, async () => {
  const released = releasedCommand("8fa6ea9");
  const cluster = await startForTest(3, ["--heal"], [released, released, released]);
  const load = new Load(cluster.clients, 1, "load");
  for (const [position, former] of cluster.members.entries()) {
    await load.progress(100);
    await former.kill("SIGTERM");
    if (position === 0) await changeLargest(await filesIn(stateOf(former), /\.seg$/), flipped);
    await cluster.start([cluster.replace(former, former.variant([], quorate))]);
  }
  expect(cluster.member(0).log).toContain('"replaced":"store"');
  const timelines = async () => {
    const pages = await Promise.all(cluster.members.map((member) => metricsOf(member)));
    return [...new Set(pages.map((page) => page.get("quorate_history_keys")?.[0]?.labels["history"]))].join();
  };
  await expect.poll(timelines, { timeout: 60_000 }).toMatch(/^[0-9a-f]{16}$/);
  await load.stop();
  await expectAcknowledged(cluster, load);
  await expectSameKeys(cluster);
});
