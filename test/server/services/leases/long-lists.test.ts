import { expect, test } from "vitest";
import { decode } from "../../../../proto/codec.ts";
import { LeaseTimeToLiveResponse as Response } from "../../../../proto/generated/etcdserverpb.ts";
import type { EncodedResponse } from "../../../../src/api/rpc.ts";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import { Job } from "../../../../src/platform/scheduling/job.ts";
import { ListMemory, withItems } from "../../../../src/server/services/leases/long-lists.ts";
import { context } from "../stream-harness.ts";

test("long lists are built one after another and in pieces; neither a failure nor a short list waits in line", async () => {
  const lists = new ListMemory();
  const lane = createNodeEnv().scheduler.lanes.reads;
  const keys = Array.from({ length: 33_000 }, (_, i) => `k${i}`);
  const events: string[] = [];
  const list = (name: string, items: string[]) =>
    lists.build(items.length, new Job(lane, context()), async (job) => {
      events.push(`${name} begins`);
      const response = await withItems(Response, { TTL: 3 }, items, (some) => ({ keys: some }), job);
      events.push(`${name} ends`);
      return response as EncodedResponse;
    });
  const failure = expect(
    lists.build(33_000, new Job(lane, context()), () => Promise.reject(new Error("no"))),
  ).rejects.toThrow("no");
  const [{ pieces }] = await Promise.all([list("a", keys), list("b", keys), list("short", ["k"]), failure]);
  expect(events).toEqual(["short begins", "short ends", "a begins", "a ends", "b begins", "b ends"]);
  expect(pieces).toHaveLength(18);
  expect(decode(Response, Buffer.concat(pieces))).toEqual(Response.create({ TTL: 3, keys }));
});
