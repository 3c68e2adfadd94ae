import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll } from "vitest";
import type { Backend, RowSource } from "../../storage/backend.ts";
import { slices } from "../../storage/row-slices.ts";
import { BUCKETS } from "../../storage/schema.ts";
import type { Random } from "../support/random.ts";

/** With these settings, a few rows fill blocks, writes, segments and the cache. */
export const TINY = { blockBytes: 64, writeBytes: 200, segmentBytes: 600, cacheBytes: 0, loadBytes: 500 } as const;

const NOISE = createHash("shake256", { outputLength: 4 << 20 }).digest();

/** Returns bytes that cannot be compressed. */
export function noise(random: Random, length: number): Buffer {
  const at = random.below(NOISE.length - length);
  return NOISE.subarray(at, at + length);
}

/** Returns a line for each row. */
export async function linesOf(source: RowSource, sliceRows = 1_000): Promise<string[]> {
  const lines: string[] = [];
  for (const bucket of BUCKETS) {
    for await (const rows of slices(source, bucket, undefined, sliceRows)) {
      for (const [key, value] of rows)
        lines.push(`${bucket} ${Buffer.from(key, "latin1").toString("hex")} ${textOf(value)}`);
    }
  }
  return lines;
}

export function textOf(value: Uint8Array | undefined): string | undefined {
  return (
    value && (value.length < 100 ? Buffer.from(value).toString("hex") : createHash("sha1").update(value).digest("hex"))
  );
}

export async function contentOf(store: Backend): Promise<string[]> {
  const snapshot = store.snapshot();
  return await linesOf(snapshot).finally(() => snapshot.close());
}

/** Returns the content of a store that is being opened, and closes it. */
export async function readAndClose(opening: Promise<Backend | undefined>): Promise<string[] | undefined> {
  const store = await opening;
  return store && (await contentOf(store).finally(() => store.close()));
}

/** Returns the hash of each file below the directory, by its relative path. */
export function filesIn(directory: string): Record<string, string | undefined> {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return Object.fromEntries(
    entries.map((entry) => {
      const path = join(entry.parentPath, entry.name);
      return [path.slice(directory.length + 1), entry.isFile() ? textOf(readFileSync(path)) : undefined];
    }),
  );
}

/** Returns a function that returns unused paths. They are removed after the tests of the file. */
export function temporaryPaths(): () => string {
  const root = mkdtempSync(join(tmpdir(), "quorate-stores-"));
  afterAll(() => rmSync(root, { recursive: true, force: true }));
  let count = 0;
  return () => join(root, String(++count));
}
