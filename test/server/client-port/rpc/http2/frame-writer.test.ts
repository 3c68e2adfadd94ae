import type { Socket } from "node:net";
import { Writable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, it } from "vitest";
import { BufferPool, FrameWriter } from "../../../../../src/server/client-port/rpc/http2/frame-writer.ts";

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

it("joins small messages of a stream, but not across another frame, a flush, or the limit of a frame", () => {
  let output = Buffer.alloc(0);
  const write = (chunk: Buffer, _encoding: string, done: () => void): void => {
    output = Buffer.concat([output, chunk]);
    done();
  };
  const writer = new FrameWriter(new Writable({ write }) as unknown as Socket, new BufferPool());
  const send = (streamId: number, ...texts: string[]): void => {
    for (const text of texts) writer.data(Buffer.from(text), 0, text.length, streamId);
  };
  send(1, "a", "bc", "d");
  send(3, "e");
  send(1, "f");
  writer.frame(6, 0, 0, Buffer.from("ping"));
  send(1, "g");
  writer.flush();
  const many = Array.from({ length: 20_000 }, (_, i) => `${i},`);
  send(1, ...many);
  writer.flush();
  const frames: [number, string][] = [];
  for (let at = 0; at < output.length; at += 9 + output.readUIntBE(at, 3)) {
    frames.push([output.readUInt32BE(at + 5), output.toString("latin1", at + 9, at + 9 + output.readUIntBE(at, 3))]);
  }
  expect(frames.splice(0, 5).map((frame) => frame.join(" "))).toEqual(["1 abcd", "3 e", "1 f", "0 ping", "1 g"]);
  expect(frames.map(([, text]) => text).join("")).toBe(many.join(""));
  expect(Math.max(...frames.map(([, text]) => text.length))).toBeLessThanOrEqual(4_096);
});
