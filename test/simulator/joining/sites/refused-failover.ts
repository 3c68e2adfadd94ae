/** The operator tries to promote replicas, although the first site is only partitioned and writes to the archive. */
import { forceNewCluster, namesOf } from "../commands.ts";
import type { Episode } from "../episodes.ts";
import { type Stage, writeAt } from "../stage.ts";
import { expectServing } from "./checks.ts";
import { NOTICED_MS } from "./failovers.ts";

export const REFUSED_FAILOVER: Episode = {
  name: "refused promotion",
  minMembers: 1,
  play,
  sign: /nothing was changed/,
};

/** No random faults occur, because a site that is down shows no signs of life. Without an archive, the operator only reads the plan. */
async function play(stage: Stage): Promise<void> {
  const { archive, fleet, faults, ledger, setup, random, sleep, fail } = stage;
  const replicas = random.shuffled(fleet.standby).slice(0, random.between(1, Math.min(fleet.size, setup.replicas)));
  const production = fleet.members.filter((pod) => !replicas.includes(pod));
  const expected = setup.archives
    ? /are alive.*nothing was changed/
    : /cannot look for them.*The old site will stop.*nothing was changed/s;
  const reconnect = faults.separate(replicas);
  ledger.isIdle = random.chance(0.4);
  await expectServing(stage, production, async () => {
    await sleep(NOTICED_MS + random.logReal(1, 15_000));
    const output = await forceNewCluster(stage, random.pick(replicas), {
      voters: namesOf(replicas),
      ...(setup.archives && {
        isLossConfirmed: true,
        archive: archive.stored,
        archiveIntervalMs: 1_000 * setup.intervalSeconds,
        skipsArchived: random.chance(0.5),
      }),
    });
    if (!expected.test(output)) fail("production", `force-new-cluster does not say ${expected}, but:\n${output}`);
    reconnect();
    await writeAt(stage, replicas);
  });
  ledger.isIdle = false;
}
