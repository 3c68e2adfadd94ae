import { describe, expect, test } from "vitest";
import { faultsOf, missedOf, type Result, verdictsOf } from "../../bench/judge.ts";
import type { Run } from "../../bench/measure.ts";
import { terminalText } from "../../bench/report.ts";
import type { Maker } from "../../bench/servers.ts";
import { memoryWorkload, workloads } from "../../bench/workloads.ts";

function runOf(perSecond: number, p99: number, cpuOfAll: number, memory: number): Run {
  return {
    perSecond,
    operations: perSecond * 10,
    seconds: 10,
    p50: p99 / 2,
    p99,
    max: p99 * 2,
    cpuOfLeader: cpuOfAll / 2,
    cpuOfAll,
    memory: [memory, memory, memory],
    generatorShare: 0.2,
    faults: [],
    notes: [],
  };
}

function resultOf(name: string, runs: readonly (readonly [Maker, Run])[]): Result {
  const workload = [...workloads, memoryWorkload].find((one) => one.name === name);
  if (workload === undefined) throw new Error(`no workload ${name}`);
  return { workload, runs: runs.map(([maker, run]) => ({ maker, run })) };
}

/** put-1000: 2.2 times as many, half the CPU, no worse p99. */
const met = resultOf("put-1000", [
  ["quorate", runOf(22_000, 90, 50, 1)],
  ["etcd", runOf(10_000, 90, 100, 1)],
]);
const missed = resultOf("put-1000", [
  ["quorate", runOf(21_999, 91, 51, 1)],
  ["etcd", runOf(10_000, 90, 100, 1)],
]);

describe("a target", () => {
  test("that is just reached is met", () => {
    expect(verdictsOf(met).map(({ measure, isMet }) => [measure, isMet])).toEqual([
      ["throughput", true],
      ["p99", true],
      ["cpu", true],
      ["memory", undefined],
    ]);
    expect(missedOf([met])).toEqual([]);
  });

  test("that is just not reached is missed, each for itself", () => {
    expect(missedOf([missed])).toEqual([
      "put-1000: throughput 2.20, not 2.2",
      "put-1000: p99 1.01, not 1",
      "put-1000: cpu 0.51, not 0.5",
    ]);
  });

  test("is missed where a figure is missing, and of memory all members count", () => {
    const { cpuOfAll: _, ...unknown } = runOf(30_000, 1, 1, 1);
    const result = resultOf("put-1000", [
      ["quorate", unknown],
      ["etcd", runOf(10_000, 90, 100, 1)],
    ]);
    expect(missedOf([result])).toEqual(["put-1000: cpu ?, not 0.5"]);
    expect(missedOf([resultOf("put-1000", [["quorate", runOf(1, 1, 1, 1)]])])).toEqual([]);
    const memory = (bytes: number): Result =>
      resultOf("memory", [
        ["quorate", runOf(1, 1, 1, bytes)],
        ["etcd", runOf(1, 1, 1, 100)],
      ]);
    expect(missedOf([memory(130)])).toEqual([]);
    expect(missedOf([memory(131)])).toEqual(["memory: memory 1.31, not 1.3"]);
  });
});

test("a run with a fault is not valid", () => {
  const faulty = resultOf("range-lin", [["quorate", { ...runOf(1, 1, 1, 1), faults: ["3 calls ended with 14"] }]]);
  expect(faultsOf([met, faulty])).toEqual(["range-lin, quorate: 3 calls ended with 14"]);
  expect(terminalText([met, faulty])).toContain("NOT VALID");
  expect(terminalText([met])).not.toContain("NOT VALID");
});
