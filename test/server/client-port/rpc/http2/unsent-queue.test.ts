import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { MESSAGE_OVERHEAD_BYTES } from "../../../../../src/server/client-port/rpc/call-rules.ts";
import { UnsentQueue } from "../../../../../src/server/client-port/rpc/http2/unsent-queue.ts";
import { collectGarbage } from "../../../../support/garbage.ts";
import { createRandom } from "../../../../support/random.ts";

/** Takes the first bytes, as a stream sends them, at most `most` bytes at a time. */
function sendSome(queue: UnsentQueue, most: number): Buffer {
  const { firstBuffer, firstOffset, firstEnd } = queue;
  const bytes = Math.min(most, firstEnd - firstOffset);
  const sent = Buffer.from(firstBuffer.subarray(firstOffset, firstOffset + bytes));
  queue.sent(bytes);
  return sent;
}

test("returns the bytes in order, however they are cut, and counts its memory", () => {
  for (let seed = 1; seed <= 30; seed++) {
    const next = createRandom(seed).below;
    let counted = 0;
    const queue = new UnsentQueue((bytes) => {
      counted += bytes;
    });
    const written: Buffer[] = [];
    const sent: Buffer[] = [];
    let waiting = 0;
    for (let step = 0; step < 600; step++) {
      if (next(3) > 0) {
        const bytes = Buffer.alloc(1 + next(next(10) === 0 ? 20_000 : 400), next(256));
        const at = next(8) === 0 ? -1 : queue.room(bytes.length);
        if (at < 0) queue.push(bytes);
        else if (next(20) === 0) continue;
        else {
          bytes.copy(queue.openBuffer, at);
          queue.commit(bytes.length);
        }
        written.push(bytes);
        waiting += bytes.length;
      } else if (queue.hasSome) {
        const piece = sendSome(queue, 1 + next(20_000));
        assert(piece.length > 0);
        sent.push(piece);
        waiting -= piece.length;
      }
      assert.equal(queue.hasSome, waiting > 0);
      assert.equal(queue.bytes, counted);
      assert(counted >= waiting);
      if (waiting === 0) assert.equal(counted, 0);
    }
    while (queue.hasSome) sent.push(sendSome(queue, 16_384));
    expect(Buffer.concat(sent).equals(Buffer.concat(written))).toBe(true);
    expect(counted).toBe(0);
  }
});

test("short messages between long ones take little memory", () => {
  const queue = new UnsentQueue(() => undefined);
  let waiting = 0;
  for (let i = 0; i < 200; i++) {
    queue.push(Buffer.alloc(8_192));
    queue.room(60);
    queue.commit(60);
    waiting += 8_192 + 60 + 2 * MESSAGE_OVERHEAD_BYTES;
    expect(queue.bytes).toBeLessThan(waiting + 200 * (i + 1));
  }
});

test("short messages share buffers, with at most as much unused as used memory", () => {
  const queue = new UnsentQueue(() => undefined);
  expect(queue.room(100)).toBe(-1);
  queue.push(Buffer.alloc(100));
  for (let i = 1; i < 10_000; i++) {
    assert(queue.room(100) >= 0);
    queue.commit(100);
    assert(queue.bytes <= 2 * (i + 1) * 100 + 64 * MESSAGE_OVERHEAD_BYTES);
  }
  let pieces = 0;
  for (; queue.hasSome; pieces++) sendSome(queue, 1 << 20);
  expect(pieces).toBeLessThan(40);
  queue.push(Buffer.alloc(10));
  queue.clear();
  expect([queue.hasSome, queue.bytes, queue.room(10)]).toEqual([false, 0, -1]);
});

test("a message is released when it was sent, even if others wait behind it", async () => {
  const queue = new UnsentQueue(() => undefined);
  const queued = Array.from({ length: 10 }, () => {
    const bytes = Buffer.alloc(1_000);
    queue.push(bytes);
    return new WeakRef(bytes);
  });
  for (let i = 0; i < 9; i++) queue.sent(1_000);
  await collectGarbage();
  expect(queued.filter((one) => one.deref() !== undefined).length).toBe(1);
  expect(queue.hasSome).toBe(true);
});
