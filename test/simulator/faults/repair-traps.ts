import type { Life } from "../member-life.ts";
import { markDamaged } from "./damage.ts";
import { cut } from "./links.ts";
import type { Scene } from "./scene.ts";
import { flipSpareBlock, willHeal } from "./spare-copies.ts";

const CHANGES = ["create", "write", "sync", "rename", "remove", "removeTree", "syncDirectory"] as const;

/** Each returns whether it has had an effect. `peers` are the other members that run. */
const SECOND_FAULTS: Record<string, (scene: Scene, life: Life, peers: readonly Life[]) => boolean> = {
  crash({ random }, life) {
    const crash = (): void => life.end({ kind: random.pick(["powerLoss", "kill"]) });
    const left = Math.floor(random.logReal(1, 60));
    if (random.chance(0.5)) life.machine.diskState.crashAt = { kinds: CHANGES, left, crash };
    else life.machine.diskState.storeTrap = { left: 3 * left, effect: crash };
    return true;
  },
  "full disk"({ plan, random, lasts }, { machine: { diskState } }) {
    const setFull = (full: boolean): void => void Object.assign(diskState, { full, fullForStore: full });
    setFull(true);
    lasts(() => setFull(false), random.logReal(50, 4 * plan.electionMs));
    return true;
  },
  "killed donor"({ random }, _, peers) {
    if (peers.length > 0) random.pick(peers).end({ kind: "kill" });
    return peers.length > 0;
  },
  "cut link"(scene, { machine }, peers) {
    const mend =
      peers.length === 0 ? undefined : cut(scene, [scene.random.pick(peers).machine.number], "-x>", [machine.number]);
    if (mend !== undefined) scene.lasts(mend, scene.random.logReal(50, scene.plan.faultLastsMs));
    return mend !== undefined;
  },
  "damaged donor"(scene, _, peers) {
    const { plan, random, lasts } = scene;
    const [donor, ...others] = random.shuffled(peers.filter(({ machine }) => machine.damage === "none"));
    if (donor?.isServing !== true || !willHeal(donor.machine) || !plan.heals || plan.membership !== undefined)
      return false;
    const place = flipSpareBlock(
      donor.machine,
      others.map(({ machine }) => machine),
      random,
    );
    if (place === undefined) return false;
    markDamaged(scene, donor.machine, "state", place);
    // The next start finds the damage at the latest.
    lasts(() => donor.end({ kind: "kill" }), plan.faultLastsMs);
    return true;
  },
};

/** Adds a second fault to the repair of a first one. */
export class RepairTraps {
  /** Set if the plan has this class of faults. */
  scene: Scene | undefined;

  /** Called for each line in the log of a member. */
  logged(life: Life, message: string): void {
    const { scene } = this;
    const repair = repairOf(life, message);
    if (scene === undefined || repair === undefined || !scene.random.chance(0.6)) return;
    const { world, cluster, random, counts } = scene;
    const [name, fault] = random.pick(Object.entries(SECOND_FAULTS));
    world.schedule(undefined, random.logReal(0.1, 30), "second fault", () => {
      const peers = cluster.machines.flatMap((other) => (other.life === life ? [] : (other.life ?? [])));
      if (life.dead || scene.isOver() || !fault(scene, life, peers)) return;
      counts.add(`second fault in the ${repair}`);
      scene.note(`${name} in the ${repair} of ${life.name}`);
      scene.onChange();
    });
  }
}

function repairOf({ booted, machine }: Life, message: string): string | undefined {
  if (message === "found damaged data") return "repair while running";
  if (message === "healing this member") return `healing of a ${machine.damage} disk`;
  return message === "receiving database snapshot" && booted === undefined ? "transfer for a healing" : undefined;
}
