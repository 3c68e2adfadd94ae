/** Faults that remove or change synced data. */
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import type { Machine } from "../machine.ts";
import { currentProgram } from "../program.ts";
import type { Crashes } from "./crashes.ts";
import { type Entries, flipLogBit, flipStoreBit } from "./flip-bits.ts";
import type { Fault, Scene } from "./scene.ts";
import { flipSpareBlock, willHeal } from "./spare-copies.ts";

/**
 * Returns the machines that may be damaged. They are always a minority of the voters in every possible membership,
 * because no guarantee holds beyond that.
 */
function sound({ cluster: { machines, roster } }: Scene): Machine[] {
  return machines.filter(({ damage, life, number }) => damage === "none" && life?.isServing && roster.mayLose(number));
}

export function markDamaged(
  { history, note }: Scene,
  machine: Machine,
  what: "log" | "state" | "lost",
  place = "",
): void {
  machine.damage = what;
  history.probe({ member: machine.number, life: machine.lives, kind: "damaged", what });
  note(`member ${machine.number} ${place}`.trim());
}

function damageLog(scene: Scene, machine: Machine, entries?: Entries): void {
  const flipped = flipLogBit(machine, scene.random, entries);
  if (flipped === undefined) return;
  machine.damagedTail = flipped.isTail;
  markDamaged(scene, machine, "log", flipped.description);
}

/** Returns whether the store has a file. */
function damageStore(scene: Scene, machine: Machine): boolean {
  const place = flipStoreBit(machine, scene.random);
  if (place !== undefined) markDamaged(scene, machine, "state", place);
  return place !== undefined;
}

function afterCrash(damage: (scene: Scene, machine: Machine) => void): Fault {
  return (scene): undefined => {
    const machines = sound(scene);
    if (machines.length === 0) return;
    const machine = scene.random.pick(machines);
    machine.life?.end({ kind: scene.random.pick(["powerLoss", "kill"]) });
    damage(scene, machine);
  };
}

export const damageFaults = {
  logDamage: afterCrash(damageLog),
  storeDamage: afterCrash(damageStore),
  lostDisk: afterCrash((scene, machine) => {
    machine.disk = new MemoryDisk();
    machine.copies = 0;
    markDamaged(scene, machine, "lost");
  }),
  // If the running member does not read that block in time, its next start must find the damage.
  storeRot(scene) {
    const machines = sound(scene).filter(({ program }) => program === currentProgram);
    if (machines.length === 0) return undefined;
    const machine = scene.random.pick(machines);
    const { life } = machine;
    return damageStore(scene, machine) ? () => life?.end({ kind: "kill" }) : undefined;
  },
  // The power fails everywhere, and each member loses other revisions or another entry.
  damageEverywhere(scene): undefined {
    const { plan, cluster, random, counts } = scene;
    const { machines } = cluster;
    const isSound = machines.every(({ damage, life }) => damage === "none" && life?.isServing && !life.isStopping);
    if (!plan.heals || plan.membership !== undefined || machines.length < 3 || !isSound || !machines.every(willHeal))
      return;
    const from = Math.max(...machines.map(({ life }) => life?.booted?.wal.firstIndex ?? 0)) + 1;
    const through = Math.min(...machines.map(({ life }) => life?.booted?.machine.appliedIndex ?? 0)) - 1;
    const indexes = random.shuffled(Array.from({ length: Math.max(0, through - from) }, (_, i) => from + i));
    for (const { life } of machines) life?.end({ kind: "powerLoss" });
    const logShare = random.pick([0, 0.5, 1]);
    for (const machine of machines) {
      const index = random.chance(logShare) ? indexes.pop() : undefined;
      const others = machines.filter((other) => other !== machine);
      const place = index === undefined ? flipSpareBlock(machine, others, random) : undefined;
      if (index !== undefined) damageLog(scene, machine, { from: index, through: index });
      if (place !== undefined) markDamaged(scene, machine, "state", place);
    }
    if (machines.every(({ damage }) => damage !== "none")) counts.add("all members damaged");
  },
} satisfies Record<string, Fault>;

/** Damage under a running member is found when the data is read, by a follower that is far behind or at a start. */
export function rotLog(scene: Scene, crashes: Crashes): undefined {
  if (scene.random.chance(0.5)) {
    const machines = sound(scene);
    if (machines.length > 0) damageLog(scene, scene.random.pick(machines));
    return;
  }
  crashes.fallBehind(scene, (leader, laggard) => {
    if (!sound(scene).includes(leader)) return;
    // The later entries are in its memory.
    const through = leader.durable.lastIndex - scene.plan.windowEntries;
    damageLog(scene, leader, { from: laggard.durable.lastIndex + 1, through });
  });
}
