import { expect, test } from "vitest";
import type { Timeline } from "../../../../src/server/datadir/timeline/timeline-file.ts";
import { isSupersededBy } from "../../../../src/server/lifecycle/decisions/follow-or-retire.ts";

const STATE = { index: 9, term: 2, revision: 5, authRevision: 1, isAuthEnabled: false };

function failover(id: string, second: number, raisedTo: number | undefined): Timeline {
  const split = raisedTo === undefined ? undefined : { ...STATE, raisedTo };
  return { id, origin: "forced", since: `2026-01-01T00:00:0${second}Z`, supersedes: ["0"], split };
}

test.for([
  ["the later one has the higher revision", 2e9, 1, 3e9, "b"],
  ["the earlier one has the higher revision", 3e9, 1, 2e9, "a"],
  ["both began in the same second", 3e9, 0, 2e9, "a"],
  ["both began with the same revision", 2e9, 1, 2e9, "b"],
  ["one has kept its revision", 3e9, 1, undefined, "b"],
] as const)("exactly one of two failovers stays if %s", ([, revisionOfA, secondOfB, revisionOfB, stays]) => {
  const rivals = [failover("a", 0, revisionOfA), failover("b", secondOfB, revisionOfB)];
  const staying = rivals.filter(
    (own) => !rivals.some((other) => isSupersededBy({ historyId: own.id, promotion: own }, other)),
  );
  expect(staying.map(({ id }) => id)).toEqual([stays]);
});
