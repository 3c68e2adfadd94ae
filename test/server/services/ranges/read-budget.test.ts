import { expect, test } from "vitest";
import { ReadBudget } from "../../../../src/server/services/ranges/read-budget.ts";

test("reads that wait go on only as far as there is room, also when memory is released in many small parts", async () => {
  const budget = new ReadBudget(1_000);
  const oldest = budget.open(true);
  oldest.charge(400);
  let most = 0;
  const reads = Array.from({ length: 10 }, async () => {
    const share = budget.open(true);
    await share.reserve(200, () => new AbortController().signal);
    most = Math.max(most, budget.heldBytes);
    await new Promise((resolve) => setImmediate(resolve));
    share.close();
  });
  const ended = Promise.allSettled(reads);
  for (let i = 0; i < 400; i++) oldest.release(1);
  oldest.close();
  expect((await ended).map(({ status }) => status)).toEqual(reads.map(() => "fulfilled"));
  expect(most).toBeLessThanOrEqual(400);
  expect(budget.heldBytes).toBe(0);
});

test("a read whose client has gone waits no longer, and holds nothing", async () => {
  const budget = new ReadBudget(1_000);
  const oldest = budget.open(true);
  oldest.charge(400);
  const share = budget.open(true);
  const gone = new AbortController();
  const waiting = share.reserve(200, () => gone.signal);
  gone.abort(new Error("gone"));
  await expect(waiting).rejects.toThrow("gone");
  await expect(share.reserve(200, () => gone.signal)).rejects.toThrow("gone");
  oldest.close();
  expect(budget.heldBytes).toBe(0);
});
