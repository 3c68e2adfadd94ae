/** The heap may grow by a third after a collection, and by at least this much. */
const LEAST_GROWTH_BYTES = 32 << 20;

/** V8 starts an incremental collection when the memory outside its heap has grown by 64 MiB. */
const PRESSURE_BYTES = 65 << 20;

/**
 * Keeps the heap small while a long queue drains. Each call of grpc-js leaves 12 kB of garbage that only a full
 * collection frees. V8 starts one when the heap has four times its live size, and the waiting requests count as live. So
 * 100,000 small requests would take more than 600 MB.
 */
export class HeapGrowth {
  /** The smallest size since the last request for a collection. */
  #smallestBytes = Number.POSITIVE_INFINITY;

  /** Asks V8 for a collection if the heap has grown too much. */
  limit(): void {
    // Not an import, because it would take a millisecond of each command.
    const { getHeapSpaceStatistics } = process.getBuiltinModule("node:v8");
    const bytes = getHeapSpaceStatistics().find(({ space_name }) => space_name === "old_space")?.space_used_size ?? 0;
    this.#smallestBytes = Math.min(this.#smallestBytes, bytes);
    if (bytes - this.#smallestBytes < Math.max(LEAST_GROWTH_BYTES, this.#smallestBytes / 3)) return;
    this.#smallestBytes = bytes;
    // Node has no stable function for this. The buffer is never written, so it takes no physical memory.
    Buffer.allocUnsafeSlow(PRESSURE_BYTES);
  }
}
