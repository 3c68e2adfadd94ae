import { expect, test, vi } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { electionService } from "../../src/services/election.ts";
import { missingRow } from "../../storage/mvcc/stored-pair.ts";
import { createFakeMember, FakeCall } from "./stream-harness.ts";

test.each([
  ["missing", missingRow],
  ["malformed", () => Uint8Array.of(0xff)],
])("an observer that finds a %s row ends with an error, and the process continues", async (_, read) => {
  const { server, bench, stopping } = createFakeMember();
  const handlers = electionService({ ...server, readBarrier: async () => undefined }, stopping.signal);
  bench.put("office/1", "first");
  const call = new FakeCall(handlers, rpcs.ElectionObserve.path);
  call.send({ name: "office" });
  await expect.poll(() => call.received.length, { timeout: 10_000 }).toBe(1);
  bench.put("office/1", "second");
  vi.spyOn(bench.store, "value").mockImplementation(read);
  await expect.poll(() => call.ended, { timeout: 10_000 }).toBeInstanceOf(Error);
  expect(call.received).toHaveLength(1);
  expect(bench.hub.streamCount).toBe(0);
});
