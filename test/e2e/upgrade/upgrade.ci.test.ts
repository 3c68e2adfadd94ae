import { readdir, rm } from "node:fs/promises";
import { expect, test } from "vitest";
import { expectAcknowledged, expectSameKeys } from "../../support/agreement.ts";
import { type MemberProcess, quorate } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { Load } from "../../support/load.ts";
import { metricsOf } from "../../support/metrics.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";
import { until } from "../../support/until.ts";
import { changeLargest, filesIn, flipped, stateOf } from "../damage/damage.ts";

const flip = async (member: MemberProcess) => changeLargest(await filesIn(stateOf(member), /\.seg$/), flipped);
async function flipWithoutIndex(member: MemberProcess): Promise<void> {
  for (const file of await filesIn(stateOf(member), /\.idx$/)) await rm(file);
  await flip(member);
}
const timelineOf = async (member: MemberProcess) =>
  (await metricsOf(member)).get("quorate_history_keys")?.[0]?.labels["history"];

test("a cluster upgrades from the last release under writes, heals across versions, and a member can go back", {
  timeout: 400_000,
}, async () => {
  const released = releasedCommand(LAST_RELEASE);
  const cluster = await startForTest(3, ["--heal", "--wal-segment-bytes=1048576"], [released, released, released]);
  const load = new Load(cluster.clients, 1, "load");
  const restart = async (position: number, binary: string, damage?: (member: MemberProcess) => Promise<void>) => {
    const former = cluster.members.find(({ name }) => name === `m${position + 1}`) as MemberProcess;
    await load.progress(100);
    await former.kill("SIGTERM");
    // Both versions must compute the same digests of the log.
    expect(former.log).not.toContain("contradicts the log");
    await damage?.(former);
    const next = cluster.replace(former, former.variant([], binary));
    await cluster.start([next]);
    return next;
  };

  const timelines = async () => [...new Set(await Promise.all(cluster.members.map(timelineOf)))].join();
  await expect.poll(timelines, { timeout: 60_000 }).toMatch(/^[0-9a-f]{16}$/);
  const timeline = await timelines();

  // The release has written the index files, and both donors run it.
  expect((await restart(0, quorate, flip)).log).toContain('"replaced":"damaged parts"');
  // The stores of the first releases have no index files.
  expect((await restart(1, quorate, flipWithoutIndex)).log).toContain('"replaced":"store"');
  expect((await restart(2, released, ({ dataDir }) => rm(dataDir, { recursive: true }))).log).toContain(
    "healed this member",
  );
  const last = await restart(2, quorate);
  await expect.poll(timelines, { timeout: 60_000 }).toBe(timeline);

  await until(
    "the scrub has run",
    async () => (await metricsOf(last)).get("quorate_scrub_passes_total")?.[0]?.value === 1,
  );
  expect((await restart(2, quorate, flip)).log).toContain('"replaced":"damaged parts"');
  expect(await readdir(stateOf(last))).toContainEqual(expect.stringMatching(/\.idx$/));
  expect((await restart(2, released)).log).not.toContain("healing this member");

  await load.progress(100);
  await load.stop();
  await expectAcknowledged(cluster, load);
  await expectSameKeys(cluster);
});
