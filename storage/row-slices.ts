import type { Bucket, RowSource, Rows } from "./backend.ts";
import { successor } from "./schema.ts";

/**
 * Yields all rows of the bucket below `to`, or up to its end if `to` is undefined. A slice has from 1 to `sliceRows`
 * rows. The next slice is read while the caller uses the current one.
 */
export function slices(
  source: RowSource,
  bucket: Bucket,
  to: string | undefined,
  sliceRows: number,
): AsyncGenerator<Rows, void, undefined> {
  return readAhead((before?: Rows) => {
    const last = before?.at(-1);
    return source.range(bucket, last === undefined ? "" : successor(last[0]), to, sliceRows);
  });
}

/** Yields the results of `read` until one is empty. The next read runs while the caller uses the result before it. */
export async function* readAhead<Slice extends { readonly length: number }>(
  read: (before?: Slice) => Promise<Slice>,
): AsyncGenerator<Slice, void, undefined> {
  let next = read();
  try {
    for (;;) {
      const slice = await next;
      if (slice.length === 0) return;
      next = read(slice);
      // The next `await` reports an error.
      next.catch(() => undefined);
      yield slice;
    }
  } finally {
    // The caller may close the source.
    await next.catch(() => undefined);
  }
}
