import { expect, test } from "vitest";
import { ReturningCalls } from "../../../../src/client-port/rpc/http2/returning-calls.ts";

/** Each call has the time of its connection, and its own. Returns the times of the stranded ones. */
function stranded(...calls: (readonly [number, number])[]): number[] {
  let now = 0;
  const returning = new ReturningCalls({ now: () => now });
  return calls.flatMap(([connectedAt, at]) => {
    now = at;
    return returning.add({ host: "client", connectedAt }, "/watch").isStranded ? [at] : [];
  });
}

test("a call is stranded if it has waited for the third connection in a row", () => {
  expect(stranded([0, 1], [750, 751], [1_500, 1_501], [1_500, 1_900])).toEqual([1_501]);
});

test("the calls of a client that takes turns over several members are not stranded", () => {
  expect(stranded([0, 200], [950, 951], [1_700, 1_900], [2_650, 2_800], [3_550, 3_551], [4_300, 4_301])).toEqual([]);
});

test("many calls that arrive together are not stranded", () => {
  expect(stranded([0, 1], [0, 2], [0, 3], [5, 6], [9, 10])).toEqual([]);
});
