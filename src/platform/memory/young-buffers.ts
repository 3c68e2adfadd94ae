const GROWTH_BYTES = 12 << 20;

/**
 * Frees dead buffers early, so that the next ones reuse their memory. V8 collects young objects when they fill their space, but
 * the content of a buffer is outside of it. So the copies of large values would pile up until a collection of the whole heap.
 *
 * Returns a function to call whenever a few MiB may have been allocated.
 */
export function youngBuffersCollector(collectYoung: () => void, bufferBytes: () => number): () => void {
  let lowestBytes = bufferBytes();
  return () => {
    const bytes = bufferBytes();
    lowestBytes = Math.min(lowestBytes, bytes);
    if (bytes - lowestBytes < GROWTH_BYTES) return;
    collectYoung();
    lowestBytes = bufferBytes();
  };
}
