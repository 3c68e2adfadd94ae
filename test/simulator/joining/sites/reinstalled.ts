/** The voters move back and forth, and the site that they have left is reinstalled. No setting changes. */
import type { Episode } from "../episodes.ts";
import type { Pod } from "../fleet.ts";
import { converge, type Stage } from "../stage.ts";
import { expectServing } from "./checks.ts";
import { moveAmidFaults } from "./moves.ts";

export const REINSTALLED_SITES: Episode = {
  name: "reinstalled sites",
  minMembers: 1,
  play,
  sign: /m1 +loses its disk/,
};

async function play(stage: Stage): Promise<void> {
  const { fleet, random } = stage;
  const { wanted, standby, size } = fleet;
  do {
    await moveAmidFaults(stage, standby.slice(0, size));
    if (random.chance(0.8)) await reinstall(stage, wanted, standby.slice(0, size));
    await moveAmidFaults(stage, wanted);
    if (random.chance(0.4)) await reinstall(stage, standby, wanted);
  } while (random.chance(0.3));
}

/** The ledger fails the run if the empty site serves a cluster of its own. */
async function reinstall(stage: Stage, site: readonly Pod[], voters: readonly Pod[]): Promise<void> {
  const { fleet, faults, ledger, setup, random, sleep } = stage;
  // Without --standby and an archive, only the calls of the voters keep empty initial members from bootstrapping.
  const mayBePartitioned = setup.namesStandby || setup.archives || site === fleet.standby;
  ledger.isIdle = random.chance(0.4);
  await expectServing(stage, voters, async () => {
    const reconnect = faults.separate(mayBePartitioned && random.chance(0.8) ? site : []);
    for (const pod of site) fleet.loseDisk(pod);
    await sleep(random.real(5_000, 40_000));
    reconnect();
    await converge(stage, "a reinstallation", voters);
  });
  ledger.isIdle = false;
}
