import { getHeapStatistics } from "node:v8";
import { processMemory } from "./process-memory.ts";
import { MIN_MEMORY_BYTES } from "./shares.ts";

const CHECK_MS = 20;
const TIGHT_BYTES = 0.75 * MIN_MEMORY_BYTES;
const REGROWTH_BYTES = 16 << 20;

/**
 * Lets a command that copies a store fit into the container of the smallest member. V8 and the C library would keep over 100 MiB
 * of dead buffers. The cost of a collection grows with the heap, so a larger heap is collected less often.
 */
export function freeDeadBuffers(): void {
  const memory = processMemory();
  if (memory === undefined) return;
  let dueBytes = TIGHT_BYTES;
  setInterval(() => {
    if (memory.residentBytes() < dueBytes) return;
    memory.collect("young");
    if (memory.residentBytes() < dueBytes - REGROWTH_BYTES) return;
    memory.collect("all");
    dueBytes = Math.max(TIGHT_BYTES, memory.residentBytes() + REGROWTH_BYTES + getHeapStatistics().used_heap_size);
  }, CHECK_MS).unref();
}
