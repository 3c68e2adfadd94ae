import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";

/** The same as `expect(actual).toEqual(expected)`, but fast enough for comparisons by the hundred thousand. */
export function agree(actual: unknown, expected: unknown, message?: string): void {
  if (!isDeepStrictEqual(actual, expected)) expect(actual, message).toEqual(expected);
}
