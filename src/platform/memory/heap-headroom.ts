/**
 * V8 counts new buffers as growth of the heap, but derives the allowed growth from the heap alone. So a small heap through which
 * large values pass is collected ten times a second, which takes a third of the processor time.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const MIB = 1024 ** 2;
const MOST_HEADROOM_BYTES = 64 * MIB;
/** V8 allows about this much by itself. */
const USUAL_HEADROOM_BYTES = 16 * MIB;
const LIMIT_SHARE = 1 / 16;
const MOST_PERCENT = 400;

/** The growth between two collections, in percent of the heap. With 0, V8 decides. */
export function growthPercent(heapBytes: number, bufferBytes: number, limitBytes: number): number {
  const headroom = Math.min(bufferBytes, MOST_HEADROOM_BYTES, LIMIT_SHARE * limitBytes);
  if (headroom <= USUAL_HEADROOM_BYTES || heapBytes > 4 * headroom) return 0;
  return Math.min(MOST_PERCENT, 100 * Math.ceil(headroom / heapBytes));
}

/** Returns a function to call regularly. */
export function heapHeadroomKeeper(limitBytes: number): () => void {
  let current = 0;
  return () => {
    const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
    const percent = growthPercent(heapBytes, bufferBytes, limitBytes);
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`);
    current = percent;
  };
}
