/** A situation is a cluster, a fault and the settings of the users. It names members by role, so it fits both stores. */
import { Random } from "../../simulator/random.ts";
import { UsageError, wholeNumber } from "../../support/harness.ts";
import { FAULT_NAMES, FAULTS, type FaultName } from "./faults.ts";

const SIZES = [1, 3, 5] as const;
/** "two" are the leader and a follower. */
const VICTIMS = ["leader", "follower", "two", "two-followers", "all"] as const;
const DURATIONS = [2, 4, 10, "good", "flapping"] as const;
const BALANCERS = ["service", "nginx"] as const;

export interface Situation {
  /** Undefined if the situation was named by hand. All users then begin at a victim. */
  readonly seed?: number;
  readonly members: (typeof SIZES)[number];
  readonly fault: FaultName;
  readonly victims: (typeof VICTIMS)[number];
  /** A number is in seconds. */
  readonly lasts: (typeof DURATIONS)[number];
  /** The time-to-live of the users' leases, in seconds. */
  readonly ttl: number;
  /** The deadline of each call, in seconds. */
  readonly timeout: number;
  readonly balancer: (typeof BALANCERS)[number];
}

/** A lease that gets its full time from a new leader, and no renewal, expires within this time. */
const FOR_GOOD_MS = 20_000;
const FLAPS = { count: 4, faultMs: 3_000, calmMs: 2_000 };
const SHARE_AT_VICTIMS = 0.85;

/** Returns why the parts of a situation do not fit together, or undefined if they do. */
function conflictOf({ members, fault, victims, lasts }: Situation): string | undefined {
  if (members === 1 && victims !== "all") return "a cluster of one member needs victims=all";
  if (members === 1 && FAULTS[fault].needsPeers) return `${fault} needs more than one member`;
  if (fault === "one-peer" && victims !== "leader" && victims !== "follower") return "one-peer needs a single victim";
  if (fault === "rolling-restart" && (victims !== "all" || lasts !== 2))
    return "rolling-restart needs victims=all and lasts=2";
  return undefined;
}

export function drawSituation(seed: number): Situation {
  const random = new Random(`situation ${seed}`);
  // The fault is drawn first, so that faults with few valid combinations are as frequent as the others.
  const fault = random.weighted(FAULT_NAMES.map((name) => [name === "partition" ? 3 : 1, name] as const));
  for (let attempt = 0; attempt < 10_000; attempt++) {
    const members = random.pick([1, 3, 3, 3, 3, 3, 3, 5] as const);
    const situation: Situation = {
      seed,
      members,
      fault,
      victims: members === 1 ? "all" : random.pick([...VICTIMS, "leader", "follower"] as const),
      lasts: random.pick(DURATIONS),
      ttl: random.pick([10, 15]),
      timeout: random.pick([5, 10]),
      // A generator of its own leaves the other parts of each seed as they are recorded.
      balancer: new Random(`balancer ${seed}`).pick(BALANCERS),
    };
    if (conflictOf(situation) === undefined) return situation;
  }
  throw new Error(`no situation fits the fault ${fault}`);
}

/** Reads a text such as "members=3,fault=partition,victims=follower,lasts=4". Only the fault is required. */
export function parseSituation(text: string): Situation {
  const given = new Map(text.split(",").map((part) => [part.replace(/=.*/, ""), part.replace(/^[^=]*=?/, "")]));
  const read = (name: string, usual: string): string => {
    const value = given.get(name) ?? usual;
    given.delete(name);
    return value;
  };
  const choose = <Choice>(name: string, choices: readonly Choice[], usual: string): Choice => {
    const value = read(name, usual);
    const choice = choices.find((choice) => `${choice}` === value);
    if (choice === undefined) throw new UsageError(`${name} must be one of ${choices.join(", ")}, not "${value}"`);
    return choice;
  };
  const members = choose("members", SIZES, "3");
  const fault = choose("fault", FAULT_NAMES, "");
  const isRolling = fault === "rolling-restart";
  const situation: Situation = {
    members,
    fault,
    victims: choose("victims", VICTIMS, members === 1 || isRolling ? "all" : "follower"),
    lasts: choose("lasts", DURATIONS, isRolling ? "2" : "good"),
    ttl: wholeNumber("situation ttl", read("ttl", "15")),
    timeout: wholeNumber("situation timeout", read("timeout", "10")),
    balancer: choose("balancer", BALANCERS, "service"),
  };
  const conflict = given.size > 0 ? `a situation has no "${[...given.keys()][0]}"` : conflictOf(situation);
  if (conflict !== undefined) throw new UsageError(conflict);
  return situation;
}

/** The inverse of `parseSituation`. */
export function textOf({ members, fault, victims, lasts, ttl, timeout, balancer }: Situation): string {
  return `members=${members},fault=${fault},victims=${victims},lasts=${lasts},ttl=${ttl},timeout=${timeout},balancer=${balancer}`;
}

/** The name of the situation's folder. */
export function nameOf(situation: Situation): string {
  return situation.seed === undefined
    ? textOf(situation).replace(/\w+=/g, "").replaceAll(",", ".")
    : `${situation.seed}`;
}

/** The role 0 is the leader before the fault. The other roles are followers. */
export function victimRolesOf({ members, victims }: Situation): number[] {
  const all = Array.from({ length: members }, (_, role) => role);
  return { leader: [0], follower: [1], two: [0, 1], "two-followers": [1, 2], all }[victims];
}

/** The role of the member at which a user begins. It does not depend on which other users take part. */
export function homeRoleOf(situation: Situation, user: string): number {
  const random = new Random(`home ${situation.seed} ${user}`);
  const isAtVictim = situation.seed === undefined || random.chance(SHARE_AT_VICTIMS);
  return isAtVictim ? random.pick(victimRolesOf(situation)) : random.below(situation.members);
}

/** The fault strikes `count` times, with a calm between two strikes. */
export function scheduleOf({ lasts }: Situation): typeof FLAPS {
  if (lasts === "flapping") return FLAPS;
  return { count: 1, faultMs: lasts === "good" ? FOR_GOOD_MS : lasts * 1_000, calmMs: 0 };
}
