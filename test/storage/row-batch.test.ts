import { expect, test } from "vitest";
import { encode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { RowBatch } from "../../storage/mvcc/row-batch.ts";

test.each([
  [1_400_000, 2, true],
  [200, 20_000, false],
])("with keys of %i bytes, %i rows fill a batch: %s", (keyBytes, rows, isFull) => {
  const batch = new RowBatch();
  const pair = encode(KeyValue, KeyValue.create({ key: "k".repeat(keyBytes), createRevision: 2, version: 1 }));
  for (let sub = 0; sub < rows; sub++) batch.add(2, sub, false, pair, 0, pair.length);
  expect(batch.isFull).toBe(isFull);
});
