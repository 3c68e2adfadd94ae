import type { Bucket, RowSource, Rows } from "./backend.ts";
import { successor } from "./schema.ts";

/**
 * Yields all rows of the bucket below `to`, or up to its end if `to` is undefined. A slice has from 1 to `sliceRows`
 * rows. The next slice is read while the caller uses the current one.
 */
export async function* slices(
  source: RowSource,
  bucket: Bucket,
  to: string | undefined,
  sliceRows: number,
): AsyncGenerator<Rows, void, undefined> {
  let next = source.range(bucket, "", to, sliceRows);
  try {
    for (;;) {
      const rows = await next;
      const last = rows.at(-1);
      if (last === undefined) return;
      next = source.range(bucket, successor(last[0]), to, sliceRows);
      // The next `await` reports an error.
      next.catch(() => undefined);
      yield rows;
    }
  } finally {
    // The caller may close the source.
    await next.catch(() => undefined);
  }
}
