import { expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { bytes, connect } from "../../src/client/exports.ts";
import { type Queued, RequestQueue } from "../../src/client/request-queue.ts";
import { testCluster } from "../../src/embed/test-cluster.ts";
import { scriptedMember } from "./scripted-member.ts";

const LIMITS = { runningRequests: 2, runningBytes: 100, waitingRequests: 3, waitingBytes: 100 };
const NOT_SENT = { code: "DeadlineExceeded", message: expect.stringContaining("was not sent"), mayBeApplied: false };

function request(size: number, more: Partial<Queued> = {}): Queued {
  return { bytes: Buffer.alloc(size), signal: undefined, timeoutMs: 60_000, isTimeoutStrict: false, ...more };
}

test("requests start in order, within the limits, and a full queue refuses at once", async () => {
  const started: number[] = [];
  const answers: (() => void)[] = [];
  const queue = new RequestQueue(({ bytes }) => {
    started.push(bytes.length);
    return new Promise((resolve) => answers.push(() => resolve(bytes.length)));
  }, LIMITS);
  const results = [100, 1, 2].map((size) => queue.run(request(size)));
  expect(() => queue.run(request(98))).toThrow("the client's queue is full (100 bytes)");
  results.push(queue.run(request(3)));
  expect(() => queue.run(request(0))).toThrow("the client's queue is full (3 requests)");
  expect(started).toEqual([100]);
  answers.shift()?.();
  await expect.poll(() => started).toEqual([100, 1, 2]);
  for (const answer of answers.splice(0)) answer();
  await expect.poll(() => started).toEqual([100, 1, 2, 3]);
  answers.shift()?.();
  expect(await Promise.all(results)).toEqual([100, 1, 2, 3]);
});

test("answers to earlier requests extend the client's timeout, but not that of a request", async () => {
  const queue = new RequestQueue(() => new Promise((resolve) => setTimeout(resolve, 25, "sent")), {
    ...LIMITS,
    runningRequests: 1,
    waitingRequests: 100,
  });
  const patient = Array.from({ length: 90 }, () => queue.run(request(0, { timeoutMs: 2_000 })));
  await expect(queue.run(request(0, { timeoutMs: 2_000, isTimeoutStrict: true }))).rejects.toMatchObject(NOT_SENT);
  expect(new Set(await Promise.all(patient))).toEqual(new Set(["sent"]));
});

test("waiting requests end unsent, and leases and stale reads pass them", async () => {
  await using member = await scriptedMember((_, path) => (path === rpcs.KVPut.path ? "silence" : "answer"));
  await using db = connect({ endpoints: member.address, timeoutMs: 300 });
  const long = { timeoutMs: 3_600_000 };
  const puts = Promise.allSettled(Array.from({ length: 1_000 }, () => db.put("a", "1", long)));
  await expect.poll(() => member.calls, { timeout: 60_000 }).toBe(256);

  await expect(db.put("a", "1")).rejects.toMatchObject(NOT_SENT);
  const abort = new AbortController();
  const aborted = db.put("a", "1", { ...long, signal: abort.signal });
  abort.abort(new Error("no longer needed"));
  await expect(aborted).rejects.toThrow("no longer needed");
  expect(member.calls).toBe(256);

  expect(await db.get("a", { ...long, mayBeStale: true })).toBeUndefined();
  expect((await db.lease(long)).id).toBeGreaterThan(0n);

  db.close();
  const closed = (_: unknown, at: number) => ({ reason: { message: "the client is closed", mayBeApplied: at < 256 } });
  expect(await puts).toMatchObject(Array.from({ length: 1_000 }, closed));
});

test("a caller may reuse its buffer while the request waits", async () => {
  await using cluster = await testCluster();
  const db = cluster.connect({ timeoutMs: 60_000 });
  const value = Buffer.alloc(2);
  const puts = Array.from({ length: 600 }, (_, at) => {
    value.writeUInt16BE(at);
    return db.as(bytes).put(`${at}`, value);
  });
  await Promise.all(puts);
  const { pairs } = await db.as(bytes).getAll({ prefix: "" });
  expect(pairs.filter(({ key, value }) => Buffer.from(value).readUInt16BE() === Number(key))).toHaveLength(600);
});
