/** Membership changes. Any call can fail with an unknown outcome, so each step repeats until the list shows its result. */
import { rmSync } from "node:fs";
import type { ListedMember } from "../operator.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { effectOn, type Faults, type Scene } from "./fault.ts";

/** `next` returns the call that is still needed, or undefined when the change is done. */
async function change(
  { cluster, random, insist }: Scene,
  member: SupervisedMember,
  verb: "add" | "promote" | "remove",
  next: (listed: ListedMember | undefined) => object | undefined,
): Promise<void> {
  await insist(`member ${verb} ${member.name}`, async () => {
    const asked = random.pick(cluster.others(member));
    const list = await cluster.operator.call(asked, "cluster/member/list", { linearizable: true });
    if (list?.members === undefined) return undefined;
    const request = next(list.members.find(({ peerURLs }) => peerURLs.includes(member.peerUrl)));
    if (request === undefined) return true;
    await cluster.operator.call(asked, `cluster/member/${verb}`, request);
    return undefined;
  });
}

/** Adds a member that is held down, and starts it without data. */
async function join(scene: Scene, member: SupervisedMember): Promise<void> {
  rmSync(member.dataDir, { recursive: true, force: true });
  await change(scene, member, "add", (listed) =>
    listed ? undefined : { peerURLs: [member.peerUrl], isLearner: true },
  );
  member.flags = scene.cluster.flagsOf(member, "existing");
  member.needsOthers = true;
  member.release();
  await change(scene, member, "promote", (listed) => (listed?.isLearner ? { ID: listed.ID } : undefined));
  member.needsOthers = false;
}

/** Leaves the member held down. */
async function remove(scene: Scene, member: SupervisedMember): Promise<void> {
  member.isLeaving = true;
  await change(scene, member, "remove", (listed) => listed && { ID: listed.ID });
  await member.hold("SIGKILL");
  member.isLeaving = false;
}

export const membershipFaults: Faults = {
  "member-added-and-removed": {
    needs: ["--initial-cluster"],
    isExclusive: true,
    async run(scene) {
      const { spare } = scene;
      await join(scene, spare);
      await scene.last();
      await remove(scene, spare);
      return effectOn([spare], "joined as a learner, was promoted, and was removed");
    },
  },
  "member-replaced": {
    needs: ["--initial-cluster"],
    isExclusive: true,
    async run(scene) {
      await remove(scene, scene.victim);
      await join(scene, scene.victim);
      return effectOn([scene.victim], "was removed, and joined again without data");
    },
  },
};
