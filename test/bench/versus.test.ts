import { describe, expect, test } from "vitest";
import { ratioOf, versusText } from "../../bench/versus.ts";

describe("the comparison of two checkouts", () => {
  test("shows the median of the ratios, and the range of the middle half", () => {
    expect(ratioOf([1, 0.5, 4, 0.9, 1.1])).toEqual({ median: 1, quartiles: [0.9, 1.1] });
    expect(ratioOf([0.8, 1.2, Number.NaN])).toEqual({ median: 1, quartiles: [0.8, 1.2] });
  });

  test("names every fault", () => {
    const one = { median: 1, quartiles: [0.9, 1.1] } as const;
    const text = versusText([
      { workload: "put-1", throughput: one, p99: one, cpu: one, faults: ["nothing was answered"] },
    ]);
    expect(text).toContain("put-1     1.00 (0.90-1.10)");
    expect(text).toContain("NOT VALID: put-1: nothing was answered");
  });

  test("keeps the columns aligned next to a long name", () => {
    const one = { median: 1, quartiles: [0.9, 1.1] } as const;
    const row = { throughput: one, p99: one, cpu: one, faults: [] };
    const lines = versusText(["txn", "bulk-compaction"].map((workload) => ({ ...row, workload }))).split("\n");
    expect(lines.slice(0, 3).map((line) => line.slice(0, 27))).toEqual([
      "workload         throughput",
      "txn              1.00 (0.90",
      "bulk-compaction  1.00 (0.90",
    ]);
  });
});
