import { expect, test } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import {
  refusalOfAdd,
  refusalOfPromotion,
  refusalOfRemoval,
  type View,
} from "../../../../src/server/member/cluster/reconfiguration.ts";
import { memberOf } from "../fakes.ts";

/**
 * A cluster with one letter per member: A is active, U is connected but not for long, D is down (all these have
 * started), N has never started and is not connected, L is an active learner. Ids count from 1. This member is one of
 * the active ones.
 */
function view(letters: string): View {
  const of = (id: bigint): string | undefined => letters[Number(id) - 1];
  return {
    members: [...letters].map((letter, at) =>
      memberOf(BigInt(at + 1), { role: letter === "L" ? "learner" : "voter", ...(letter === "N" && { name: "" }) }),
    ),
    isActive: (id) => of(id) === "A" || of(id) === "L",
    isReachable: (id) => ["A", "U", "L"].includes(of(id) ?? ""),
  };
}

const { notEnoughStartedMembers: notStarted, unhealthy } = errors;

test.each([
  // The cluster, the refusal of a voter, and that of a learner, for which the number of started members does not matter.
  ["A", undefined, undefined],
  // With two voters, both must have started and be active.
  ["AN", notStarted, unhealthy],
  ["AA", undefined, undefined],
  ["AD", unhealthy, unhealthy],
  ["AU", unhealthy, unhealthy],
  // Four voters need a majority of three, so all three members must be active.
  ["AAA", undefined, undefined],
  ["AAD", unhealthy, unhealthy],
  ["AAU", unhealthy, unhealthy],
  ["AAN", notStarted, unhealthy],
  ["AAAD", undefined, undefined],
  ["AAAN", undefined, undefined],
  ["AADD", unhealthy, unhealthy],
  ["AAANN", notStarted, unhealthy],
  ["AAAAD", undefined, undefined],
  ["AAADD", unhealthy, unhealthy],
  ["AL", undefined, undefined],
])("adding to %s", (letters, ofVoter, ofLearner) => {
  expect(refusalOfAdd(view(letters), false)).toBe(ofVoter);
  expect(refusalOfAdd(view(letters), true)).toBe(ofLearner);
});

test.each([
  ["A", 1n, notStarted],
  ["AL", 1n, notStarted],
  ["AL", 2n, undefined],
  ["AA", 1n, undefined],
  ["AN", 1n, notStarted],
  ["AN", 2n, undefined],
  ["AD", 2n, undefined],
  // This member is removed, and the remaining one is down.
  ["AD", 1n, unhealthy],
  ["AAA", 1n, undefined],
  ["AAD", 3n, undefined],
  ["AAD", 2n, unhealthy],
  ["AAU", 2n, unhealthy],
  ["AAAN", 1n, undefined],
  ["AANN", 1n, notStarted],
  ["AANN", 4n, undefined],
  ["AAADD", 5n, undefined],
  ["AAADD", 1n, unhealthy],
  ["AAA", 99n, undefined],
  ["A", 99n, undefined],
])("removing from %s member %i", (letters, id, error) => {
  expect(refusalOfRemoval(view(letters), id)).toBe(error);
});

test.each([
  ["AL", undefined],
  ["NL", notStarted],
  ["ANL", undefined],
  ["NNL", notStarted],
  ["AAANNL", undefined],
  ["AANNNL", notStarted],
  ["ANNNL", notStarted],
])("promoting the learner of %s", (letters, error) => {
  expect(refusalOfPromotion(view(letters))).toBe(error);
});
