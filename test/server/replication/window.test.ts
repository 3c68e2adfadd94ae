import { describe, expect, it } from "vitest";
import { createWindow } from "../../../src/server/replication/window.ts";

const MIB = 1 << 20;

/** Applies 2,000 entries, and returns how many stay in memory. */
function kept(entryBytes: number, maxEntries: number, replicated: (applied: number) => number): number {
  const window = createWindow(maxEntries, 64 * MIB);
  let trimmed = 0;
  for (let index = 1; index <= 2_000; index++) {
    window.applied(index, entryBytes);
    trimmed = window.trimTo(replicated(index)) ?? trimmed;
  }
  return 2_000 - trimmed;
}

describe("the applied entries in memory", () => {
  it("are a megabyte of large entries when all followers have them", () => {
    expect(kept(MIB / 4, 5_000, (applied) => applied)).toBe(4);
  });

  it("include those that a slow follower lacks", () => {
    expect(kept(MIB / 4, 5_000, (applied) => applied - 100)).toBe(100);
  });

  it("stay within both limits when a follower is down", () => {
    expect(kept(MIB / 4, 5_000, () => 0)).toBe(255);
    expect(kept(100, 1_000, () => 0)).toBe(976);
  });

  it("stay within the limit in bytes if they have no data", () => {
    const window = createWindow(10_000_000, MIB);
    for (let index = 1; index <= 102_400; index++) window.applied(index, 0);
    expect(window.trimTo(0)).toBe(102_400 - 4_096);
  });

  it("include small entries that all followers have", () => {
    expect(kept(100, 5_000, (applied) => applied)).toBe(2_000);
  });
});
