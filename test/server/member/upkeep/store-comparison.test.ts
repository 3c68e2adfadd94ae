import { expect, test } from "vitest";
import { type Answer, blamed } from "../../../../src/server/member/upkeep/store-comparison.ts";

/** Each word is a voter or a replica with its hash, or with "?" if it does not answer. The first one asks. */
test.each([
  ["a replica differs", "v1 v1 v1 r2 r1", [4n]],
  ["many replicas do not outvote the voters", "v1 v1 v? r2 r2 r2 r2", [4n, 5n, 6n, 7n]],
  ["replicas do not break a tie of voters", "v1 v2 v? r1 r1 r1", [0n]],
  ["silent replicas do not prevent a majority", "v1 v1 v2 r? r? r?", [3n]],
  ["the leader alone does not blame a replica", "v1 v? v? r2", []],
  ["a wrong leader does not blame a replica", "v2 v1 v1 r1", [1n]],
  ["a starting replica differs from the voters", "r2 v1 v1 v? r2 r2", [1n]],
  ["a starting replica differs from other replicas", "r1 v1 v1 v1 r2 r2 r2 r2 r2", []],
])("%s", (_, stores, expected) => {
  const answers = stores.split(" ").map(
    ([role, hash], place): Answer => ({
      id: BigInt(place + 1),
      role: role === "r" ? ("replica" as const) : ("voter" as const),
      hash: hash === "?" ? undefined : Number(hash),
      revision: undefined,
      position: undefined,
      content: "same or unknown",
    }),
  );
  expect(blamed(answers, 3).map(({ id }) => id)).toEqual(expected);
});

test.for([
  [[1, 2, 2], [0n]],
  [[1, 1, 2], [3n]],
] as const)("the hashes %j of an only voter and two replicas", ([hashes, expected]) => {
  const rest = { revision: 5, position: undefined, content: "same or unknown" } as const;
  const answers = hashes.map(
    (hash, at) => ({ ...rest, id: BigInt(at + 1), role: at > 0 ? "replica" : "voter", hash }) as const,
  );
  expect(blamed(answers, 1).map(({ id }) => id)).toEqual(expected);
});
