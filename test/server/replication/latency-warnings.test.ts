import { beforeEach, expect, test } from "vitest";
import { errors } from "../../../src/api/errors.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { LatencyWarnings } from "../../../src/server/replication/latency-warnings.ts";
import type { ApplyResult } from "../../../src/server/state/machine.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";
import { appliedWith } from "../member/fakes.ts";

let observer: Observer;
let lines: string[];
let latency: LatencyWarnings;

beforeEach(() => {
  observer = new Observer();
  lines = [];
  const log = { ...silent, warn: (_: object, line: string) => void lines.push(line) };
  latency = new LatencyWarnings(new FakeEnv(), log, { heartbeatMs: 100, slowApplyMs: 50 }, observer);
});

function apply(command: string | undefined, result: ApplyResult, ms: number): void {
  const entry = { index: 7, term: 1, type: 0, data: new Uint8Array() } as const;
  latency.applied(entry, appliedWith({ command, result }), ms);
}

test("every command is counted with its time and result, and only slow ones are logged", () => {
  apply("put", { kind: "none" }, 0.05);
  apply("put", { kind: "none" }, 51);
  apply("put", { kind: "error", error: errors.noSpace }, 1);
  apply("compaction", { kind: "error", error: errors.compacted }, 1);
  apply(undefined, { kind: "none" }, 1);
  const counts = [...observer.applyTimes].map(([name, { succeeded, failed }]) => [name, succeeded.count, failed.count]);
  expect(counts).toEqual([
    ["put", 2, 1],
    ["compaction", 1, 0],
  ]);
  expect([observer.slowApplies, lines]).toEqual([1, ["apply request took too long"]]);
});

test("a late heartbeat counts once for each other member", () => {
  latency.heartbeatSent(250, 1n, [{ id: 1n }, { id: 2n }, { id: 3n }]);
  expect([observer.lateHeartbeats, lines.length]).toEqual([2, 2]);
});
