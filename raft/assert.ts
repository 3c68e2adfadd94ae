/**
 * Thrown when an invariant is broken. This is a bug of the member, which then stops instead of continuing with an
 * unknown state.
 */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/**
 * `if (broken) fail(...)` is an assertion that builds its message only when it fails. Use it in code that runs for
 * every entry, where formatting numbers would cost more than the rest of the step.
 */
export function fail(message: string): never {
  throw new AssertionError(message);
}

export function must<T>(value: T | undefined, message: string): T {
  if (value === undefined) throw new AssertionError(message);
  return value;
}

/** Marks the default case of an exhaustive switch. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${JSON.stringify(value)}`);
}
