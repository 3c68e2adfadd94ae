import { expect, test } from "vitest";
import { CheckpointRemovals } from "../../../../src/server/member/leases/checkpoint-removals.ts";

test("removals share an entry, unless it is full, of another term, or already proposed", async () => {
  const proposed: string[] = [];
  const removals = new CheckpointRemovals(2, async (ids, term) => void proposed.push(`${ids} in ${term}`));
  await Promise.all([removals.remove(1n, 7), removals.remove(2n, 7), removals.remove(3n, 7), removals.remove(4n, 8)]);
  await removals.remove(5n, 8);
  expect(proposed).toEqual(["1,2 in 7", "3 in 7", "4 in 8", "5 in 8"]);
});
