const PROGRESS_MS = 200;

/** Limits reports of progress. The returned function is true at its first call, and then at most five times a second. */
export function throttle(): () => boolean {
  let last = Number.NEGATIVE_INFINITY;
  return () => {
    const isDue = performance.now() - last >= PROGRESS_MS;
    if (isDue) last = performance.now();
    return isDue;
  };
}
