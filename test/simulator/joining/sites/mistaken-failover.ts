/** The operator promotes replicas without --even-if-alive, although the first site is only partitioned. */
import { forceNewCluster, namesOf } from "../commands.ts";
import type { Episode } from "../episodes.ts";
import type { Pod } from "../fleet.ts";
import { type Stage, writeAt } from "../stage.ts";
import { expectOneWriter, expectRetired, expectServing, noteCopies } from "./checks.ts";
import { NOTICED_MS } from "./failovers.ts";

export const MISTAKEN_FAILOVER: Episode = { name: "mistaken promotion", minMembers: 1, play, sign: /Signs of life/ };

/** No random faults occur, because production rightly gives way after a break in its service. */
async function play(stage: Stage): Promise<void> {
  const { fleet, faults, ledger, setup, random, sleep } = stage;
  const replicas = random.shuffled(fleet.standby).slice(0, random.between(1, Math.min(fleet.size, setup.replicas)));
  const production = fleet.members.filter((pod) => !replicas.includes(pod));
  const reconnect = faults.separate(replicas);
  ledger.isIdle = random.chance(0.4);
  await expectServing(stage, production, async () => {
    await sleep(NOTICED_MS + random.logReal(1, 15_000));
    if (setup.archives) await beRefused(stage, replicas, reconnect);
    else await giveWay(stage, replicas, reconnect);
  });
  ledger.isIdle = false;
}

async function order(stage: Stage, replicas: readonly Pod[], expected: RegExp): Promise<void> {
  const { setup, archive, random, fail } = stage;
  const output = await forceNewCluster(stage, random.pick(replicas), {
    isLossConfirmed: true,
    voters: namesOf(replicas),
    ...(setup.archives && {
      archive: archive.stored,
      archiveIntervalMs: 1_000 * setup.intervalSeconds,
      skipsArchived: random.chance(0.5),
    }),
  });
  if (!expected.test(output)) fail("production", `force-new-cluster does not say ${expected}, but:\n${output}`);
}

async function beRefused(stage: Stage, replicas: readonly Pod[], reconnect: () => void): Promise<void> {
  await order(stage, replicas, /are alive.*nothing was changed/);
  reconnect();
  await writeAt(stage, replicas);
}

async function giveWay(stage: Stage, promoted: readonly Pod[], reconnect: () => void): Promise<void> {
  const { fleet, ledger, random, sleep } = stage;
  ledger.giveUp(promoted);
  await order(stage, promoted, /Signs of life: unknown/);
  await writeAt(stage, promoted);
  await sleep(random.logReal(1, 15_000));
  const expectCopies = noteCopies(stage, promoted);
  for (const { process } of promoted) if (random.chance(0.3)) process?.end("power loss");
  reconnect();
  await expectOneWriter(stage, fleet.wanted, promoted);
  await expectRetired(stage, promoted);
  expectCopies();
  for (const pod of promoted) fleet.loseDisk(pod);
}
