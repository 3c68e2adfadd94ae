import { expect, test } from "vitest";
import { chooseCluster } from "../../../src/server/lifecycle/decisions/which-cluster-heals.ts";
import type { MemberList } from "../../../src/server/lifecycle/survey.ts";

const members = [1, 2, 3].map((n) => ({
  id: BigInt(n),
  name: `m${n}`,
  peerURLs: [`http://m${n}`],
  clientURLs: [],
  role: "voter" as const,
}));
const listAt = (name: string, claim: string): MemberList => ({ url: `http://${name}`, clusterId: 1n, claim, members });
const [own, own2] = [listAt("m1", "own"), listAt("m2", "own")];
const [other, third] = [listAt("m4", "other"), listAt("m5", "third")];

test.each([
  ["its own timeline has a leader", [own], [own, other], true, true, "repair"],
  ["only another timeline answers, and has a leader", [], [other], false, false, "replace"],
  ["its own timeline may still repair it", [own], [other], false, false, "repair"],
  ["its own timeline has had the time", [own], [other], true, false, "replace"],
  ["the operator gives up the data, and its own timeline is a minority", [own], [other], false, true, "replace"],
  [
    "the operator gives up the data, but its own timeline may elect a leader",
    [own, own2],
    [other],
    false,
    true,
    "repair",
  ],
  ["no cluster has a leader yet", [], [], false, true, "repair"],
  ["no cluster gets a leader", [], [], true, true, "repair"],
  ["two other clusters have a leader", [], [other, third], true, true, "refuse"],
])("if %s", (_, witnesses, led, hasWaited, discardsOwnData, kind) => {
  expect(chooseCluster({ witnesses, led, hasWaited, discardsOwnData }).kind).toBe(kind);
});
