import { expect, test } from "vitest";
import { brief, createBench } from "./harness.ts";

test("a canceled watch gets no event, also after the hub has done all its work", () => {
  const bench = createBench();
  const client = bench.open({ key: "a", watchId: 1n }, { key: "b" });
  client.stream.cancel(1n);
  bench.put("a");
  bench.put("b");
  bench.settle();
  expect(brief(client.drain())).toEqual(["put b@3"]);
});
