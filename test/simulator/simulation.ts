import type { Cluster } from "./cluster.ts";
import type { Counter } from "./collections.ts";
import type { History } from "./history.ts";
import type { Random } from "./random.ts";
import type { Network } from "./sim-network.ts";
import type { ClientPort } from "./sim-rpc.ts";
import type { Plan } from "./swarm.ts";
import type { World } from "./world.ts";

/** The parts of a run that clients, faults and the operator share. run.ts creates them. */
export interface Simulation {
  readonly plan: Plan;
  readonly world: World;
  readonly history: History;
  readonly network: Network;
  readonly port: ClientPort;
  readonly cluster: Cluster;
  /** Counts the faults that had an effect. */
  readonly counts: Counter;
  /** Each user of a simulation gets a copy with its own stream. */
  readonly random: Random;
  /** Must be called when the set of members that could lead may have changed. */
  readonly onChange: () => void;
  /** Reports a violation, and ends the run. */
  readonly fail: (checker: string, message: string) => void;
}
