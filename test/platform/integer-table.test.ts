import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { IntegerTable } from "../../src/platform/integer-table.ts";
import { createRandom } from "../support/random.ts";

/** With the multiplier 1, neighbouring keys share their first slot, so that most searches pass other entries. */
test.each([undefined, 1])("has the entries of a Map after random changes, with the multiplier %s", (multiplier) => {
  const random = createRandom(20_261_222);
  const table = new IntegerTable<{ readonly step: number }>(multiplier);
  const model = new Map<number, { readonly step: number }>();
  const key = (): number => (random.below(2) === 0 ? random.below(3_000) : random.below(2 ** 32) - 2 ** 31);
  for (const [steps, chanceToDelete] of [
    [5_000, 2],
    [5_000, 8],
  ] as const) {
    for (let step = 0; step < steps; step++) {
      const [present] = model.keys();
      const at = present !== undefined && random.below(3) === 0 ? present : key();
      if (random.below(10) < chanceToDelete) assert.equal(table.delete(at), model.delete(at));
      else {
        const value = { step };
        table.set(at, value);
        model.set(at, value);
      }
      assert.equal(table.get(at), model.get(at));
      assert.equal(table.size, model.size);
    }
    for (const [at, value] of model) expect(table.get(at)).toBe(value);
    assert.deepEqual(new Set(table.values()), new Set(model.values()));
  }
  table.clear();
  expect([table.size, table.values()]).toEqual([0, []]);
  table.set(1, { step: 1 });
  expect(table.get(1)).toEqual({ step: 1 });
});
