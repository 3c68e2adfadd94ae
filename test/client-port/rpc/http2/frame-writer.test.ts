import type { Socket } from "node:net";
import { Writable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, it } from "vitest";
import { BufferPool, FrameWriter } from "../../../../src/client-port/rpc/http2/frame-writer.ts";

it("releases its buffer when the socket has taken all of it", async () => {
  const taken: (() => void)[] = [];
  const socket = new Writable({ write: (_chunk, _encoding, done) => void taken.push(done) });
  const pool = new BufferPool();
  const given: Buffer[] = [];
  pool.give = (buffer) => void given.push(buffer);
  const writer = new FrameWriter(socket as unknown as Socket, pool);
  writer.frame(6, 0, 0, Buffer.alloc(8));
  writer.flush();
  writer.frame(6, 0, 0, Buffer.alloc(8));
  taken.shift()?.();
  await setImmediate();
  // There is output that is not flushed yet.
  expect(given.length).toBe(0);
  writer.flush();
  await setImmediate();
  expect(given.length).toBe(0);
  taken.shift()?.();
  await setImmediate();
  expect(given.length).toBe(1);
  expect(writer.buffer.length).toBe(0);
  // It continues with another buffer.
  writer.frame(6, 0, 0, Buffer.alloc(8));
  writer.flush();
  taken.shift()?.();
  await setImmediate();
  expect(given.length).toBe(2);
});
