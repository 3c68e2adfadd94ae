import { expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { RangeRequest, RangeRequestSortTarget } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { Job } from "../../../src/platform/scheduling/job.ts";
import { ReadBudget } from "../../../src/server/services/ranges/read-budget.ts";
import { ValueSorter } from "../../../src/server/services/ranges/value-sorter.ts";

test("a sort with a limit keeps no view of a row, and equal values stay in the order of their keys", async () => {
  const request = RangeRequest.create({ sortTarget: RangeRequestSortTarget.VALUE, limit: 3 });
  const budget = new ReadBudget(1 << 20);
  const share = budget.open(false);
  const sorter = new ValueSorter(request, new Job(createNodeEnv().scheduler.lanes.reads), share);
  for (const [at, value] of [..."5392972812"].entries()) {
    const version = { key: `k${at}`, mod: { main: 2, sub: at }, createRevision: 2, version: 1 };
    const row = encode(KeyValue, KeyValue.create({ key: version.key, value: Buffer.from(value) }));
    share.charge(row.length);
    await sorter.add([version], [row]);
    // A view of the row would now have another value.
    row.fill(0);
  }
  const { versions, more } = await sorter.finish();
  expect([versions.map(({ key }) => key), more]).toEqual([["k8", "k3", "k6"], true]);
  expect(budget.heldBytes).toBe(0);
});
