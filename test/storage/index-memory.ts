/** Prints the real and the counted heap bytes for each key of an index, as JSON. It needs `node --expose-gc`. */
import { must } from "../../raft/assert.ts";
import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../storage/mvcc/restore.ts";
import { createMemoryBackend } from "../support/memory-backend.ts";

const KEYS = 4_000;
const LIVES = ["put", "put delete", "put put", "put delete put"];

export interface Measurement {
  readonly life: string;
  readonly low: ReturnType<typeof bytesPerKey>;
  readonly high: ReturnType<typeof bytesPerKey>;
}

const held: Mvcc[] = [];

function heapBytes(): number {
  const collect = must(globalThis.gc, "--expose-gc");
  // V8 frees unused object layouts only after several collections.
  for (let round = 0; round < 3; round++) collect();
  return process.memoryUsage().heapUsed;
}

/** Returns the counted bytes. */
function holdIndex(life: string, firstRevision: number): number {
  // Rows are dropped, so that only the index takes memory.
  const backend = Object.assign(createMemoryBackend(), { put: () => undefined });
  const { mvcc } = createMvccRestore(backend).finish();
  mvcc.skipTo(firstRevision);
  const value = Buffer.alloc(0);
  for (const step of life.split(" ")) {
    for (let n = 0; n < KEYS; n++) {
      const key = `k${1_000_000 + n}`;
      mvcc.beginChange();
      if (step === "put") mvcc.put(key, value, 0n);
      else mvcc.deleteRange(key, "");
      mvcc.endChange();
    }
  }
  held.push(mvcc);
  return mvcc.heapBytes;
}

/** Measures what the release of the index frees, because its creation also compiles code. */
function bytesPerKey(life: string, firstRevision: number) {
  const counted = holdIndex(life, firstRevision);
  const withIndex = heapBytes();
  held.pop();
  return { real: Math.round((withIndex - heapBytes()) / KEYS), counted: Math.round(counted / KEYS) };
}

// The low revisions come first, because V8 keeps the layout for large numbers once it has seen one.
const measurements: Measurement[] = LIVES.map((life) => ({ life, low: bytesPerKey(life, 10) })).map((each) => ({
  ...each,
  high: bytesPerKey(each.life, 6e12),
}));
process.stdout.write(JSON.stringify(measurements));
