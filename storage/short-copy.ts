/** For more bytes, a native function is faster than a loop. */
export const LOOPED_BYTES = 128;

/** Returns the position after the copy. Buffer.copy creates a view, which costs more than a loop over a key or a header. */
export function copy(from: Buffer, start: number, count: number, to: Buffer, at: number): number {
  if (count > LOOPED_BYTES) return at + from.copy(to, at, start, start + count);
  for (let i = 0; i < count; i++) to[at + i] = from[start + i] as number;
  return at + count;
}
