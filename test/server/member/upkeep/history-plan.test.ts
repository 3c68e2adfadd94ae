import { expect, test } from "vitest";
import { planFor, type Situation } from "../../../../src/server/member/upkeep/history-plan.ts";

const LEADER: Situation = { isLeader: true, isUrgent: false, disarmShare: undefined };
const ALARM = { isUrgent: true, disarmShare: 0.9 };

/** Returns the history that stays, of a quota of 1,000 bytes. Each revision frees `step` bytes. */
function kept(current: number, history: number, situation: Partial<Situation> = {}, step = 1, wanted = 0): number {
  const gains = Array.from({ length: history / step }, (_, i) => ({
    revision: i + 1,
    disk: (i + 1) * step,
    memory: 0,
  }));
  const usage = { quota: 1_000, used: current + history, history, wanted };
  const { revision = 0 } = planFor("disk", usage, gains, { ...LEADER, ...situation });
  return Math.round((history - revision * step) / 5) * 5;
}

test("the leader compacts from three quarters of the quota on, and a follower later", () => {
  expect([kept(10, 730), kept(10, 745), kept(10, 990)]).toEqual([730, 640, 640]);
  expect([kept(10, 770, { isLeader: false }), kept(10, 785, { isLeader: false })]).toEqual([770, 640]);
});

test("much current data leaves half of the rest to the history", () => {
  expect([kept(800, 95), kept(800, 105)]).toEqual([95, 50]);
});

test("no history is dropped if the current data or the waiting write does not fit anyway", () => {
  expect(kept(990, 100, ALARM)).toBe(100);
  expect(kept(500, 200, { isUrgent: true }, 1, 600)).toBe(200);
});

test("a large write that waits gets its room", () => {
  expect(kept(0, 600, { isUrgent: true }, 1, 500)).toBe(150);
});

test("a compaction for an alarm goes below the share that clears it", () => {
  expect(kept(880, 40, ALARM)).toBe(10);
});

test("the values of a large delete stay until the room is needed", () => {
  expect([kept(0, 850, {}, 850), kept(60, 850, {}, 850), kept(0, 850, ALARM, 850)]).toEqual([850, 0, 0]);
});
