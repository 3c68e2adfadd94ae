/** Decides which seat an applicant gets, and which members leave. Pure. */
import { majority } from "../../../../raft/quorum.ts";
import { type Application, hasUrls, isAt, labelOf, type Phase, type Presence, type Seat, SILENT } from "./messages.ts";

export type Seating =
  | { readonly kind: "add" }
  /** `replace` removes the member and adds a new one. The former process may only be cut off, and two must not vote with one id. */
  | { readonly kind: "keep" | "move" | "replace"; readonly seat: Seat }
  | { readonly kind: "refuse"; readonly reason: string };

const refuse = (reason: string): Seating => ({ kind: "refuse", reason });

/** `seats` must be current, and the applicant must have answered at its URLs. */
export function decideSeat(
  seats: readonly Seat[],
  { name, urls }: Pick<Presence, "name" | "urls">,
  { memberId, limit, mayReplace }: Application,
  maxLearners: number,
): Seating {
  const own = seats.find(({ id }) => id === memberId);
  const here = seats.find((seat) => seat !== own && isAt(seat, urls));
  if (here !== undefined) {
    if (own === undefined && [name, ""].includes(here.name)) return { kind: "keep", seat: here };
    return refuse(
      `its peer URL is that of ${labelOf(here)}: use that --name or another URL, or remove member ${here.id}`,
    );
  }
  if (own !== undefined) return { kind: hasUrls(own, urls) ? "keep" : "move", seat: own };
  const namesake = seats.find((seat) => seat.name === name);
  if (namesake !== undefined && !mayReplace) {
    return refuse(`the member ${name} has another address, ${namesake.urls.join()}, and may only be restarting`);
  }
  if (namesake === undefined && limit !== undefined && seats.length >= limit) {
    return refuse(
      memberId === undefined
        ? `the cluster has ${seats.length} members, and --cluster-size is ${limit}: raise it, or remove a member`
        : `it was removed from the cluster: stop it, or start it with --cluster-size ${seats.length + 1} to join again`,
    );
  }
  const learners = seats.filter((seat) => seat.isLearner && seat !== namesake);
  if (learners.length >= maxLearners) {
    const first = learners.map((seat) => `${labelOf(seat)} (${seat.id})`).join(", ");
    return refuse(`--max-learners is ${maxLearners}${first && `, and ${first} must first be promoted or removed`}`);
  }
  return namesake === undefined ? { kind: "add" } : { kind: "replace", seat: namesake };
}

/** Numbers compare by value, and the order is the same in all locales. Members without a name come last. */
function byName(a: Seat, b: Seat): number {
  const key = ({ name, id }: Seat): string =>
    `${name.replace(/\d+/g, (digits) => digits.padStart(20, "0")) || "\uffff"}\0${id}`;
  return key(a) < key(b) ? -1 : 1;
}

/** The ids of the members beyond the declared size, the last one first. Founders stay, because new members ask them. */
export function surplusOf(seats: readonly Seat[], founders: readonly string[], size: number): string[] {
  const ranked = seats.toSorted((a, b) => Number(isAt(b, founders)) - Number(isAt(a, founders)) || byName(a, b));
  return ranked
    .slice(size)
    .map(({ id }) => id)
    .reverse();
}

/** A `slow` member is connected, but has not said whether it stops. One without a connection is `silent` at first, and then `down`. */
export type Condition = Phase | "slow" | "silent" | "down";
export type ConditionOf = (seat: Seat) => Condition;

const isUp = (condition: Condition): boolean => ["running", "stopping", "slow"].includes(condition);

function hasMajority(seats: readonly Seat[], counts: (seat: Seat) => boolean): boolean {
  const voters = seats.filter(({ isLearner }) => !isLearner);
  return voters.filter(counts).length >= majority(voters.length);
}

/** The condition of a connected member without a presence. A member without --join answers 404 at once. */
export function conditionOfConnected(answers: readonly (Presence | string | undefined)[]): Condition {
  return answers.every((each) => typeof each === "string" && each.startsWith(SILENT)) ? "slow" : "running";
}

/** Another member that runs is never removed: it may have been started with a newer, larger size. */
export function nextToRemove(
  seats: readonly Seat[],
  own: { readonly memberId: string; readonly surplus: readonly string[]; readonly size: number },
  conditionOf: ConditionOf,
): Seat | undefined {
  const kept = seats.filter(({ id }) => !own.surplus.includes(id));
  if (seats.length <= own.size || kept.some(({ isLearner }) => isLearner)) return undefined;
  if (!hasMajority(kept, (seat) => conditionOf(seat) === "running")) return undefined;
  const surplus = own.surplus.flatMap((id) => seats.filter((seat) => seat.id === id));
  const candidates = [
    ...surplus.filter((seat) => conditionOf(seat) === "down"),
    ...surplus.filter((seat) => conditionOf(seat) === "stopping" || seat.id === own.memberId),
  ];
  return candidates.find((leaving) =>
    hasMajority(
      seats.filter((seat) => seat !== leaving),
      (seat) => isUp(conditionOf(seat)),
    ),
  );
}

/** Whether a member that was told to stop helps by waiting. Of several, the one with the lowest name goes first. */
export function isNeeded(seats: readonly Seat[], own: Seat, isSurplus: boolean, conditionOf: ConditionOf): boolean {
  const [first, ...others] = seats.filter(({ isLearner }) => !isLearner).sort(byName);
  // The first of two voters may return with the size 1, and then needs the second one for the removal.
  if (first && others.length === 1 && others[0] === own && conditionOf(first) !== "running") return true;
  if (!hasMajority(seats, (seat) => seat === own || isUp(conditionOf(seat)))) return false;
  if (isSurplus) return true;
  if (own.isLearner || !hasMajority(seats, (seat) => seat !== own)) return false;
  const stays = (seat: Seat): boolean =>
    conditionOf(seat) === "running" || (conditionOf(seat) === "stopping" && byName(own, seat) < 0);
  return !hasMajority(seats, (seat) => seat !== own && stays(seat));
}
