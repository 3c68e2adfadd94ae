import { expect, test } from "vitest";
import { hexId, memberIdOf } from "../../../src/api/ids.ts";
import type { LineageRecord } from "../../../src/server/archive/lineage.ts";
import { currentSuccessor, isSuccessor } from "../../../src/server/archive/successor.ts";
import { configOf } from "../../../src/tools/cli/data/member-config.ts";

const config = configOf({});
const HERE = `${hexId(memberIdOf(config.advertisePeerUrls, config.initialClusterToken))}-1`;
const ELSEWHERE = "1-1";
const [A, B, C] = ["a".repeat(16), "b".repeat(16), "c".repeat(16)];

function record(timeline: string, event: string, writer: string, ...replaced: string[]): LineageRecord {
  return { history: timeline, event, writer, replaces: replaced.map((each) => ({ history: each, index: 5 })) };
}

test("the choice of a former timeline replaces all that were restored from it, whichever member has written it", () => {
  const records = [
    record(A, "founded", ELSEWHERE),
    record(B, "restored", HERE, A),
    record(C, "restored", HERE, B),
    record(A, "chosen", "command", B, C),
  ];
  expect([A, B, C].map((own) => currentSuccessor(records, own, config))).toEqual([undefined, A, A]);
});

test("if the timeline that was given up runs again, it is the outdated one", () => {
  const records = [
    record(A, "founded", HERE),
    record(B, "restored", HERE, A),
    record(A, "chosen", "command", B),
    record(B, "running", HERE),
  ];
  expect([isSuccessor(records, A, B, config), isSuccessor(records, B, A, config)]).toEqual([true, false]);
});

test("the choice of a staging copy does not stop production", () => {
  const choice = record(B, "chosen", "command", A);
  expect(currentSuccessor([record(B, "restored", ELSEWHERE, A), choice], A, config)).toBeUndefined();
  const dispute = { ...record(A, "running", HERE), ranDuring: [B] };
  expect(currentSuccessor([record(B, "restored", HERE, A), dispute, choice], A, config)).toBeUndefined();
});
