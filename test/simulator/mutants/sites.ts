import type { Setup } from "../joining/scene.ts";
import type { Mutant } from "./mutant.ts";

const SCHEDULES = "simulator/schedules/sites";

function withReplicas(episode: string): Partial<Setup> {
  return { only: episode, episodes: 1, flags: "sized", founders: 3, members: 3, replicas: 2 };
}

/** Replicas, moves and failovers. */
export const siteMutants: readonly (Mutant & { readonly aim: Partial<Setup> })[] = [
  {
    name: "a-replica-joins-as-a-learner",
    file: "src/server/lifecycle/joining/join-handler.ts",
    from: `membership.admit(name, urls, role,`,
    to: `membership.admit(name, urls, role && "learner",`,
    why: "A member with --replica promotes itself, and votes.",
    seenBy: ["members", "liveness"],
    scenario: [SCHEDULES, "a forgotten or leftover --replica"],
    aim: { ...withReplicas("restart of all"), flags: "plain" },
  },
  {
    name: "the-old-site-goes-on",
    file: "src/server/lifecycle/incarnation.ts",
    from: `this.member.withdraw(reason, SUPERSEDED).catch(this.#exit);`,
    to: `Promise.resolve(log.warn({ reason }, SUPERSEDED.message));`,
    why: "The old voters keep serving after they have met their promoted replicas.",
    seenBy: ["liveness", "timelines"],
    scenario: [SCHEDULES, "the old voter stays retired"],
    aim: withReplicas("promotion during a partition"),
  },
  {
    name: "a-retired-voter-forgets",
    file: "src/server/lifecycle/inspect.ts",
    from: `isSuperseded: data.isSuperseded,`,
    to: `isSuperseded: false,`,
    why: "The old site serves again when it restarts while it is partitioned.",
    seenBy: ["timelines"],
    scenario: [SCHEDULES, "the old voter stays retired"],
    aim: withReplicas("lost site"),
  },
  {
    name: "a-following-replica-deletes-its-data",
    file: "src/server/datadir/files/damaged-data.ts",
    from: `of [newLog, incoming])`,
    to: `of [newLog, incoming, ...former.directories])`,
    why: "A replica that has missed the failover discards writes that the new cluster lacks.",
    seenBy: ["durability"],
    scenario: [SCHEDULES, "a late replica keeps its newer writes"],
    aim: withReplicas("promotion during a partition"),
  },
];
