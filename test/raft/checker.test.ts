import { expect, test } from "vitest";
import { Checker, checkFact, type Fact } from "./checker.ts";

const leads: Fact = { kind: "leads", by: "n3", term: 2, from: 0, terms: [0, 2] };
const committedIn = (term: number): Fact => ({
  kind: "committed",
  by: "n1",
  index: 1,
  term,
  entry: `1@${term}`,
  inTerm: term,
});

const checking =
  (...facts: Fact[]) =>
  () => {
    const checker = new Checker();
    for (const fact of facts) checkFact(checker, fact);
  };

test("a leader must have the committed entries of earlier terms, also if they are committed after its election", () => {
  expect(checking(committedIn(1), leads)).toThrow("n3 leads term 2 without the committed 1@1");
  expect(checking(leads, committedIn(1))).toThrow("n3 leads term 2 without the committed 1@1");
});

test("a leader whose votes arrive late may lack the entries of later terms", () => {
  expect(checking(committedIn(3), leads)).not.toThrow();
});
