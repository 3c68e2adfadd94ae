import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import type { Measurement } from "./index-memory.ts";

/** Half of one boxed number. */
const NOISE_BYTES = 8;
/** Compilers and collectors that work in the background would change the heap between two measurements. */
const STEADY_HEAP = [
  "--expose-gc",
  "--single-threaded",
  "--no-opt",
  "--no-maglev",
  "--no-sparkplug",
  "--no-flush-bytecode",
];

test("the memory quota counts what revisions of 13 digits add to the heap", async () => {
  const program = fileURLToPath(new URL("index-memory.ts", import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [...STEADY_HEAP, "--import=tsx", program]);
  const measurements: Measurement[] = JSON.parse(stdout);
  expect(measurements).toHaveLength(4);
  for (const { life, low, high } of measurements) {
    const uncounted = high.real - low.real - (high.counted - low.counted);
    expect(uncounted, stdout).toBeLessThan(NOISE_BYTES);
    // A key with one version is stored outside the heap, so its estimate is only a reserve.
    if (life !== "put") expect(uncounted, stdout).toBeGreaterThan(-NOISE_BYTES);
  }
});
