import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { collect } from "../../../src/server/peer/http-client.ts";

test("a body in chunks of one byte is collected up to its limit", async () => {
  const body = Buffer.from("0123456789".repeat(10));
  const within = (maxBytes: number) => {
    const message = Readable.from([...body].map((byte) => Buffer.of(byte))) as IncomingMessage;
    return new Promise((resolve) => collect(message, maxBytes, resolve));
  };
  expect(await Promise.all([99, 100, 1_000].map(within))).toEqual([undefined, body, body]);
});
