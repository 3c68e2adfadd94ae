/** Planned moves between the sites. The ledger allows them no lost write and no new timeline. */
import { moveVoters, orderVoters } from "../commands.ts";
import type { Episode } from "../episodes.ts";
import type { Pod } from "../fleet.ts";
import { converge, type Stage } from "../stage.ts";

export const MOVES: readonly Episode[] = [
  { name: "planned move", minMembers: 1, play: moveAndReturn, sign: /command +is interrupted/ },
  { name: "two moves at once", minMembers: 1, play: moveTwice, sign: /is a replica\./ },
];

/** An order whose reply was lost has taken effect or has failed after this time. */
const LAST_ORDER_MS = 10_000;

/** The second site, or any members of both sites. --cluster-size limits their number. */
function drawVoters({ fleet, random }: Stage): Pod[] {
  return random.shuffled(random.chance(0.6) ? fleet.standby : fleet.members).slice(0, fleet.size);
}

async function moveAndReturn(stage: Stage): Promise<void> {
  await moveAmidFaults(stage, drawVoters(stage));
  await moveAmidFaults(stage, stage.fleet.wanted);
}

/** A move takes less time than lies between two random faults. So its steps cause crashes and interruptions of their own. */
export async function moveAmidFaults(stage: Stage, voters: readonly Pod[]): Promise<void> {
  const { fleet, faults, random, world, checked, sleep } = stage;
  faults.begin();
  await sleep(random.real(0, 3_000));
  await moveVoters(stage, voters, (line, interrupt) => {
    if (faults.leftMs === 0 || !/(is a voter|is a replica|leads)\.$/.test(line)) return;
    const victims = random.chance(0.1) ? fleet.members : fleet.members.filter(() => random.chance(0.15));
    world.schedule(undefined, random.logReal(0.1, 100), "fault", () => {
      for (const { process } of victims) process?.end(random.pick(["kill", "power loss"] as const));
    });
    if (random.chance(0.7)) return;
    checked.add("interrupted moves");
    interrupt();
  });
  await converge(stage, "a move", voters);
}

async function moveTwice(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  const order = (voters: readonly Pod[]) => sleep(random.logReal(1, 500)).then(() => orderVoters(stage, voters));
  faults.begin();
  await Promise.all([order(drawVoters(stage)), order(random.chance(0.5) ? fleet.wanted : drawVoters(stage))]);
  await sleep(LAST_ORDER_MS);
  await moveVoters(stage, fleet.wanted);
}
