/** Plans with leader priorities, and plans in which members become replicas and voters again. */

import { PATIENT } from "../../src/api/call-limits.ts";
import { ApiError } from "../../src/api/errors.ts";
import type { Membership } from "../../src/server/member/cluster/membership.ts";
import type { Outcome } from "./history.ts";
import type { Machine } from "./machine.ts";
import { membersOf } from "./probes.ts";
import { Random } from "./random.ts";
import type { Simulation } from "./simulation.ts";
import { drawChanges, type Plan } from "./swarm.ts";
import { headerOf, outcomeOfError } from "./wire.ts";

const SHARE_WITH_PRIORITIES = 0.3;
const SHARE_WITH_REPLICAS = 0.25;
/** The probability that a process does not have the usual priority of its machine. */
const OTHER_PRIORITY = 0.1;

export function sometimesWithRoles(plan: Plan): Plan {
  const random = new Random(plan.seed).split("has roles");
  const drawn = random.chance(SHARE_WITH_PRIORITIES) ? withPriorities(plan) : plan;
  return random.chance(SHARE_WITH_REPLICAS) ? withReplicas(drawn) : drawn;
}

export function withPriorities(plan: Plan): Plan {
  return { ...plan, priorities: [0, 1, 2, 3] };
}

export function withReplicas(plan: Plan): Plan {
  const random = new Random(plan.seed).split("replicas");
  return { ...plan, membership: plan.membership ?? drawChanges(random), demotes: random.pick([0.2, 0.5]) };
}

/** The priority of the machine's next process. */
export function priorityOf({ random, lives }: Machine, priorities: readonly number[]): number {
  const ofLife = random.split(`priority ${lives}`);
  return (ofLife.chance(OTHER_PRIORITY) ? ofLife : random.split("priority")).pick(priorities);
}

/** Asks a member to make `id` a replica. No RPC does that, and these members have no --join for `quorate set-voters`. */
export function demote({ cluster, world }: Simulation, asked: number, id: bigint, timeoutMs: number): Promise<Outcome> {
  const life = cluster.machines[asked - 1]?.life;
  if (!life?.isServing || life.member === undefined)
    return Promise.resolve({ kind: "refused", reason: "connection refused" });
  const { server } = life.member;
  return new Promise((resolve, reject) => {
    world.schedule(undefined, timeoutMs, "operator", () => resolve({ kind: "unknown", reason: "the client gave up" }));
    world.schedule(life, 0, "demotion", () => {
      (server.membership as Membership).demote(id, PATIENT).then(
        () => {
          const list = membersOf(server.state.cluster);
          const header = headerOf({ header: server.header(0) });
          resolve({ kind: "ok", response: { kind: "members", revision: 0, list, added: undefined }, header });
        },
        (error: unknown) =>
          error instanceof ApiError ? resolve(outcomeOfError(error.code, error.message)) : reject(error),
      );
    });
  });
}
