import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { verified } from "../../../src/tools/cli/backup/verified-snapshot.ts";

const pages = Buffer.alloc(1_024, "page");
const file = Buffer.concat([pages, createHash("sha256").update(pages).digest()]);

async function receive(sent: Buffer): Promise<{ readonly bytes: Buffer; readonly error?: string }> {
  const parts = [sent.subarray(0, 7), sent.subarray(7, -5), sent.subarray(-5)];
  const blobs: Uint8Array[] = [];
  try {
    for await (const { blob } of verified(Readable.from(parts.map((part) => ({ blob: part, remainingBytes: 0 })))))
      blobs.push(blob);
    return { bytes: Buffer.concat(blobs) };
  } catch (error) {
    return { bytes: Buffer.concat(blobs), error: String(error) };
  }
}

test("passes an intact snapshot on", async () => {
  expect(await receive(file)).toEqual({ bytes: file });
});

test("keeps the checksum of a damaged snapshot back", async () => {
  const damaged = Buffer.from(file).fill(0, 9, 10);
  expect(await receive(damaged)).toEqual({
    bytes: damaged.subarray(0, 1_024),
    error: expect.stringContaining("checksum is wrong"),
  });
});

test("notices that a snapshot ends early", async () => {
  expect((await receive(pages)).error).toContain("checksum not found");
});
