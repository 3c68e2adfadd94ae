import type { Random } from "../../simulator/random.ts";
import type { Clients } from "../clients.ts";
import type { ChaosCluster } from "../cluster.ts";
import type { Order } from "../inside/orders.ts";
import type { NetworkFeature } from "../network.ts";
import type { Settings } from "../plan.ts";
import type { SupervisedMember } from "../supervised-member.ts";

export type Feature = NetworkFeature | "test build" | "healing" | "git history" | "prlimit" | "--initial-cluster";

/** What all faults of a round work with. */
export interface Stage {
  readonly settings: Settings;
  readonly cluster: ChaosCluster;
  /** It belongs to the cluster only during a membership change. Clients do not use it. */
  readonly spare: SupervisedMember;
  readonly clients: Clients;
}

/** What one fault works with. */
export interface Scene extends Stage {
  readonly random: Random;
  /** The leader in half of the cases. */
  readonly victim: SupervisedMember;
  /** Resolves after this time, or at the calm. */
  wait(ms: number): Promise<void>;
  /** Waits for the usual duration of a fault. */
  last(): Promise<void>;
  /** Repeats `attempt` until it has a result. Rejects if it has none long after the calm. */
  insist<T>(what: string, attempt: () => Promise<T | undefined>): Promise<T>;
}

export interface Effect {
  readonly members: readonly SupervisedMember[];
  readonly detail: string;
}

export interface Fault {
  readonly needs?: readonly Feature[];
  /** It takes the data or the vote of a member away. Only one such fault runs at a time, so a majority keeps both. */
  readonly isExclusive?: boolean;
  /** Causes the fault and undoes it. Returns undefined if it had no effect. A rejection fails the round. */
  run(scene: Scene): Promise<Effect | undefined>;
}

export type Faults = Readonly<Record<string, Fault>>;

export function effectOn(members: readonly SupervisedMember[], detail = ""): Effect | undefined {
  return members.length === 0 ? undefined : { members, detail };
}

/** The victim and as many others as a majority needs. */
export function majorityOf({ cluster, random, victim }: Scene): SupervisedMember[] {
  const others = random.shuffled(cluster.voters.filter((voter) => voter !== victim));
  const minority = (cluster.voters.length - 1) >> 1;
  return [victim, ...others.slice(0, others.length - minority)];
}

/** Gives an order to test builds until `during` resolves. Returns those that have carried it out. */
export async function ordered(
  members: readonly SupervisedMember[],
  order: Order | ((member: SupervisedMember) => Order),
  during: () => Promise<unknown>,
): Promise<SupervisedMember[]> {
  const ends = members.map((member) => member.order(typeof order === "function" ? order(member) : order));
  await during();
  return members.filter((_, index) => ends[index]?.());
}
