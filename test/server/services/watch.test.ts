import { expect, test, vi } from "vitest";
import { errors } from "../../../src/api/errors.ts";
import { watchService } from "../../../src/server/services/watch.ts";
import { createBench } from "../watch/harness.ts";
import { createFakeMember, createWatch, openWatch } from "./stream-harness.ts";

function setup(member = createFakeMember()) {
  const handlers = watchService(member.server, member.options);
  return { member, open: () => openWatch(handlers) };
}

const header = (revision: number, raftTerm = 2) => ({ clusterId: 10n, memberId: 11n, revision, raftTerm });

test("W-1 requests are processed in order, an empty one is ignored; headers are complete, H-3 a revision of 0 stays 0", async () => {
  const { member, open } = setup();
  for (let i = 0; i < 4; i++) member.bench.put("a");
  member.bench.store.compact(4);
  const call = open();
  call.send({ requestUnion: undefined });
  call.send(createWatch("a"));
  call.send(createWatch("a", { startRevision: 2 }));
  call.send({ requestUnion: { kind: "progressRequest", value: {} } });
  call.send({ requestUnion: { kind: "cancelRequest", value: { watchId: 0n } } });
  await member.env.settle();
  expect(call.take().map((r) => [r.watchId, r.created, r.canceled, r.header])).toEqual([
    [0n, true, false, header(5)],
    [1n, true, false, header(5)],
    [1n, false, true, header(0)],
    [-1n, false, false, header(5)],
    [0n, false, true, header(5)],
  ]);
  expect(call.ended).toBeUndefined();
});

test("H-7 W-5 the header of an event has the event's revision and the current term", async () => {
  const { member, open } = setup();
  const call = open();
  call.send(createWatch("a"));
  await member.env.settle();
  call.take();
  member.bench.put("a");
  member.raftTerm = 7;
  member.bench.put("a");
  await member.env.settle();
  expect(call.take().map((r) => r.header)).toEqual([header(2, 7), header(3, 7)]);
});

test("W-14 a half-closed stream and its watches continue until the call ends", async () => {
  const { member, open } = setup();
  const call = open();
  call.send(createWatch("a"));
  call.halfClose();
  member.bench.put("a");
  await member.env.settle();
  expect(call.take().length).toBe(2);
  expect(call.ended).toBeUndefined();
  call.cancel();
  expect(member.bench.hub.watcherCount).toBe(0);
  member.bench.put("a");
  await member.env.settle();
  expect(call.take()).toEqual([]);
});

test("W-17 nothing is sent while the stream is not writable; then everything is sent, once", async () => {
  const { member, open } = setup(createFakeMember(createBench({ maxStreamBytes: 10_000 })));
  const call = open();
  call.send(createWatch("a"));
  await member.env.settle();
  call.take();
  call.writable = false;
  for (let i = 0; i < 200; i++) member.bench.put("a");
  await member.env.settle();
  expect(call.take()).toEqual([]);
  expect(member.bench.hub.unsyncedCount).toBe(1);
  call.writable = true;
  for (let i = 0; i < 5; i++) {
    member.bench.settle();
    await member.env.settle();
  }
  expect(call.take().reduce((sum, r) => sum + r.events.length, 0)).toBe(200);
});

test("W-12 progress notifications follow the interval plus up to a tenth, only while there are streams", async () => {
  const { member, open } = setup();
  const call = open();
  call.send(createWatch("a", { progressNotify: true }));
  await member.env.advance(9_999);
  expect(call.take().map((r) => r.created)).toEqual([true]);
  await member.env.advance(1_002);
  expect(call.take().map((r) => [r.watchId, r.events.length, r.header?.revision])).toEqual([[0n, 0, 1]]);
  await member.env.advance(100_000);
  const rounds = call.take().length;
  expect(rounds).toBeGreaterThanOrEqual(9);
  expect(rounds).toBeLessThanOrEqual(10);
  call.cancel();
  const notify = vi.spyOn(member.bench.hub, "notifyProgress");
  await member.env.advance(100_000);
  expect(notify).not.toHaveBeenCalled();
});

test('a stop ends streams with "server stopped", and new ones fail in the same way', async () => {
  const { member, open } = setup();
  const calls = Array.from({ length: 20 }, () => open());
  for (const call of calls) call.send(createWatch("a"));
  member.stopping.abort();
  expect(new Set(calls.map((call) => call.ended))).toEqual(new Set([errors.stopped]));
  expect(open().ended).toBe(errors.stopped);
  expect(member.bench.hub.watcherCount).toBe(0);
});

test("a client that sends requests without reading loses its stream; one that reads may send any number", async () => {
  const { member, open } = setup();
  const reading = open();
  for (let i = 0; i < 20_000; i++) reading.send(createWatch("a"));
  await member.env.settle();
  expect(reading.ended).toBeUndefined();
  expect(reading.take().length).toBe(20_000);
  const silent = open();
  silent.writable = false;
  for (let i = 0; i < 16_384; i++) silent.send(createWatch("a"));
  expect(silent.ended).toBeUndefined();
  silent.send(createWatch("a"));
  expect(silent.ended).toBe(errors.tooManyRequests);
  member.bench.settle();
  expect(member.bench.hub.watcherCount).toBe(20_000);
});
