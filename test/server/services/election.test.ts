import { expect, test, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { ITEM_WORK } from "../../../src/platform/scheduling/meter.ts";
import { electionService } from "../../../src/server/services/election.ts";
import { missingRow } from "../../../storage/mvcc/stored-pair.ts";
import { createFakeMember, FakeCall } from "./stream-harness.ts";

test.each([
  ["missing", missingRow],
  ["malformed", () => Uint8Array.of(0xff)],
])("an observer that finds a %s row ends with an error, and the process continues", async (_, read) => {
  const { server, bench, options } = createFakeMember();
  const handlers = electionService({ ...server, readBarrier: async () => undefined }, options);
  bench.put("office/1", "first");
  const call = new FakeCall(handlers, rpcs.ElectionObserve.path);
  call.send({ name: "office" });
  await expect.poll(() => call.received.length).toBe(1);
  bench.put("office/1", "second");
  vi.spyOn(bench.store, "value").mockImplementation(read);
  await expect.poll(() => call.ended).toBeInstanceOf(Error);
  expect(call.received).toHaveLength(1);
  expect(bench.hub.streamCount).toBe(0);
});

test("the search for a leader among many keys takes several turns, and an observer misses no change meanwhile", async () => {
  const { server, bench, options, env } = createFakeMember();
  const sliceWork = 1 * ITEM_WORK;
  const handlers = electionService({ ...server, readBarrier: async () => undefined }, { ...options, sliceWork });
  for (let i = 999; i >= 800; i--) bench.put(`office/${i}`, "first");
  const call = new FakeCall(handlers, rpcs.ElectionObserve.path);
  call.send({ name: "office" });
  env.nextTurn(() => bench.put("office/999", "second"));
  const turns = vi.spyOn(env, "nextTurn");
  await env.advance(100);
  expect(turns.mock.calls.length).toBeGreaterThan(5);
  expect(call.received.at(-1)).toMatchObject({ kv: { key: "office/999", version: 2 } });
  expect(bench.store.oldestPin).toBeUndefined();
});
