/** Draws a round from its seed. The seed decides what is tried and when; the machine decides how it interleaves. */
import { Random } from "../simulator/random.ts";
import type { Feature } from "./faults/fault.ts";
import type { Program } from "./programs.ts";

/** What the process of a round gets from main.ts. */
export interface Settings {
  readonly directory: string;
  readonly seed: number;
  readonly seconds: number;
  /** Undefined: the seed decides. */
  readonly members: number | undefined;
  /** In addition to `members`. With replicas, all members use --join. */
  readonly replicas: number;
  /** The kinds that are wanted and possible. */
  readonly faults: readonly string[];
  readonly features: readonly Feature[];
  readonly program: Program;
  readonly released: Program | undefined;
}

export interface Plan {
  readonly members: number;
  readonly electionMs: number;
  readonly flags: readonly string[];
  readonly withUsers: boolean;
  readonly hasPeerTls: boolean;
  readonly startsReleased: boolean;
  /** In the order of time. */
  readonly steps: readonly { readonly atMs: number; readonly fault: string }[];
}

/** The shortest time between two bursts of faults. */
export const GAP_MS = 2_000;
/** Up to this number, a round uses all kinds that it may use. */
const FEW_KINDS = 8;

export function planOf({
  seed,
  seconds,
  members: wanted,
  faults,
}: Pick<Settings, "seed" | "seconds" | "members" | "faults">): Plan {
  const random = new Random(`chaos ${seed}`);
  const members = wanted ?? (random.split("members").chance(0.3) ? 5 : 3);
  const electionMs = random.pick([500, 1_000]);
  const flags = [
    `--election-timeout=${electionMs}`,
    `--heartbeat-interval=${electionMs / 10}`,
    `--pre-vote=${random.chance(0.8)}`,
    // With the check, most changes have to wait for the calm.
    `--strict-reconfig-check=${random.chance(0.2)}`,
    // Small logs make members need snapshots.
    `--wal-segment-bytes=${random.pick([65_536, 262_144, 4_000_000])}`,
    `--max-wals=${random.pick([2, 5])}`,
    `--snapshot-catchup-entries=${random.pick([50, 5_000])}`,
    "--corrupt-check-time=10s",
    "--bcrypt-cost=4",
    // Most requests of a round are slow, and their lines would hide the others.
    ...(random.split("warnings").chance(0.8)
      ? ["--warning-apply-duration=5s", "--warning-unary-request-duration=5s"]
      : []),
  ];
  const withUsers = random.chance(0.3);
  const hasFew = faults.length <= FEW_KINDS;
  const has = (fault: string, chance: number): boolean => (random.chance(chance) || hasFew) && faults.includes(fault);
  const hasPeerTls = has("certificate-change", 0.3);
  const startsReleased = has("upgrade", 0.15);
  const kinds = faults.filter((fault) => fault !== "upgrade" && (fault !== "certificate-change" || hasPeerTls));

  const steps: { atMs: number; fault: string }[] = [];
  const endMs = seconds * 1_000;
  // Drawing without replacement gives a long round all kinds.
  let deck: string[] = [];
  // Faults come in bursts, in which they overlap. Between bursts, the clients get results that can be checked.
  for (let atMs = 500; kinds.length > 0 && atMs < endMs; atMs += random.between(GAP_MS, 3 * GAP_MS)) {
    for (let left = random.between(1, 4); left > 0 && atMs < endMs; left--) {
      if (deck.length === 0) deck = random.shuffled(kinds);
      steps.push({ atMs, fault: deck.pop() as string });
      atMs += random.between(0, 1_000);
    }
  }
  for (let left = startsReleased ? members : 0; left > 0; left--) {
    steps.push({ atMs: random.below(endMs / 2), fault: "upgrade" });
  }
  steps.sort((a, b) => a.atMs - b.atMs);
  return { members, electionMs, flags, withUsers, hasPeerTls, startsReleased, steps };
}
