/** Unlike episodes.ci.test.ts, these seeds have several episodes in a row, and clusters of other sizes. */
import { expect, test } from "vitest";
import { passing, simulator } from "../bundled.ts";

const SIZES = [
  { founders: 1, members: 1 },
  { founders: 1, members: 3 },
  { founders: 2, members: 2 },
  { founders: 3, members: 4 },
  { founders: 5, members: 5 },
];

test.each(SIZES)("$members members with $founders initial members survive five episodes", async (size) => {
  const aim = { ...size, flags: "sized", episodes: 5, archives: false } as const;
  const { checked } = passing(await simulator.runJoining(`${size.members} members`, {}, aim));
  expect(checked["acknowledged writes found"]).toBeGreaterThan(1_000);
});

test("seeds with an archive pass, and most restores succeed", async () => {
  let compared = 0;
  let refused = 0;
  for (const seed of ["1", "2", "3", "4"]) {
    const { checked } = passing(await simulator.runJoining(seed, {}, { archives: true }));
    compared += checked["restores compared"] ?? 0;
    refused += checked["restores refused"] ?? 0;
  }
  // About a third is refused, as while two clusters write to the archive.
  expect(compared).toBeGreaterThan(refused);
});
