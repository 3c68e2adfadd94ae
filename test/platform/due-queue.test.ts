import assert from "node:assert/strict";
import { test } from "vitest";
import { DueQueue, type Queued } from "../../src/platform/due-queue.ts";
import { random } from "../server/watch/random.ts";

test("the first element is the one with the lowest time, through adds, moves and removals", () => {
  const next = random(7);
  const queue = new DueQueue<Queued>();
  const model = new Set<Queued>();
  const any = (): Queued | undefined => [...model][next(model.size)];
  for (let step = 0; step < 20_000; step++) {
    const kind = next(10);
    const element = kind < 5 || model.size === 0 ? undefined : any();
    if (element === undefined) {
      const added = { at: 0, place: 0 };
      queue.add(added, next(1_000));
      model.add(added);
    } else if (kind < 8 && model.size < 200) queue.move(element, next(1_000));
    else {
      queue.remove(element);
      model.delete(element);
    }
    const lowest = Math.min(...[...model].map(({ at }) => at));
    assert.equal(queue.first?.at ?? Number.POSITIVE_INFINITY, lowest);
  }
});
