import { describe, expect, test } from "vitest";
import { RequestHeaders } from "../../bench/request-headers.ts";
import { HpackDecoder } from "../../src/server/client-port/rpc/http2/hpack-decoder.ts";

describe("headers of requests", () => {
  const expected = (path: string): string[] => [
    ":method: POST",
    ":scheme: http",
    `:path: ${path}`,
    ":authority: 127.0.0.1:2379",
    "content-type: application/grpc",
    "te: trailers",
  ];

  test.each([4_096, 1 << 20, 100, 0])(
    "mean the same each time, whatever paths come between (a table of %i)",
    (size) => {
      const headers = new RequestHeaders("127.0.0.1:2379", size);
      const decoder = new HpackDecoder(size);
      for (const path of ["/a", "/a", "/b", "/a", "/b", "/c", "/c", "/a", "/b", "/a"]) {
        const block = headers.block(path);
        expect(decoder.decode(block, 0, block.length, 4_096)).toEqual(
          expected(path).flatMap((field) => field.split(": ")),
        );
      }
    },
  );

  test("are six octets, and the same ones, from the second request on", () => {
    const headers = new RequestHeaders("127.0.0.1:2379", 4_096);
    headers.block("/etcdserverpb.KV/Put");
    const second = headers.block("/etcdserverpb.KV/Put");
    expect(second.length).toBe(6);
    expect(headers.block("/etcdserverpb.KV/Put")).toBe(second);
  });
});
