/** Faults of the disk while a member runs. inside/disk.ts carries them out. */
import type { SupervisedMember } from "../supervised-member.ts";
import { effectOn, type Fault, type Faults, majorityOf, ordered, type Scene } from "./fault.ts";

const needs = ["test build"] as const;

function broken(kind: "hanging-disk" | "failing-disk" | "full-disk"): Fault {
  return { needs, run: async ({ victim, last }) => effectOn(await ordered([victim], { kind }, last)) };
}

function slow(longestMs: number, choose: (scene: Scene) => readonly SupervisedMember[]): Fault {
  return {
    needs,
    async run(scene) {
      const ms = Math.round(scene.random.logReal(20, longestMs));
      return effectOn(await ordered(choose(scene), { kind: "slow-disk", ms }, scene.last), `${ms} ms for each sync`);
    },
  };
}

/** After SIGKILL alone, the kernel still writes all data that was not synced. */
function powerLoss(choose: (scene: Scene) => readonly SupervisedMember[]): Fault {
  return {
    needs,
    async run(scene) {
      const { random, wait } = scene;
      const members = choose(scene);
      // With equal disks, a follower has synced an entry when the leader has. One that acknowledges too early would not show.
      const fast = members.length > 1 && random.chance(0.7) ? scene.cluster.leader : undefined;
      const ms = random.between(30, 200);
      const cache = (member: SupervisedMember) =>
        ({ kind: "write-cache", ms: member === fast ? ms / 10 : ms }) as const;
      const struck = await ordered(members, cache, async () => {
        await wait(random.between(500, 1_500));
        await Promise.all(members.map((member) => member.hold("SIGKILL")));
      });
      // If the leader returns last, the others have to do without its log.
      const late = random.chance(0.7) ? scene.cluster.leader : undefined;
      const downMs = (member: SupervisedMember): number => (member === late ? 3_500 : random.logReal(20, 1_000));
      await Promise.all(members.map((member) => wait(downMs(member)).then(() => member.release())));
      // The others were killed as well, so the checkers must know of all.
      return effectOn(struck.length > 0 ? members : [], "killed; unsynced writes of the log are lost or torn");
    },
  };
}

export const diskFaults: Faults = {
  "slow-disk": slow(1_500, ({ victim }) => [victim]),
  "slow-disks": slow(300, ({ cluster }) => cluster.members),
  "hanging-disk": broken("hanging-disk"),
  "failing-disk": broken("failing-disk"),
  "full-disk": broken("full-disk"),
  "power-loss-one": powerLoss(({ victim }) => [victim]),
  "power-loss-majority": powerLoss(majorityOf),
  "power-loss-all": powerLoss(({ cluster }) => cluster.members),
};
