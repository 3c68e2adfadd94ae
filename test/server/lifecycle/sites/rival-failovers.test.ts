import { expect, test } from "vitest";
import { hasWord } from "../../../../src/server/recovery/rules.ts";
import type { Source } from "../../../../src/server/recovery/source.ts";

const KEPT = 5;

function failover(id: string, second: number, revision: number, supersedes = ["0"]): Source {
  const timeline = { id, origin: "forced", since: `2026-01-01T00:00:0${second}Z`, supersedes };
  return { kind: "running", name: id, timeline, birth: { stage: "born", revision, replaces: [] } };
}

const staying = (...rivals: Source[]): string[] =>
  rivals.filter((own) => !rivals.some((other) => hasWord(other, own))).map(({ name }) => name);

test.for([
  ["the later one has the higher revision", 2e9, 1, 3e9, "b"],
  ["the earlier one has the higher revision", 3e9, 1, 2e9, "a"],
  ["both began in the same second", 3e9, 0, 2e9, "a"],
  ["both began with the same revision", 2e9, 1, 2e9, "b"],
  ["the later one has kept its revision", 3e9, 1, KEPT, "a"],
  ["both have kept their revision", KEPT, 1, KEPT, "b"],
] as const)("exactly one of two failovers stays if %s", ([, revisionOfA, secondOfB, revisionOfB, stays]) => {
  expect(staying(failover("a", 0, revisionOfA), failover("b", secondOfB, revisionOfB))).toEqual([stays]);
});

test("a failover stays beside the failover that it has superseded, even with a lower revision", () => {
  expect(staying(failover("a", 0, 3e9), failover("b", 1, 2e9, ["a", "0"]))).toEqual(["b"]);
});
