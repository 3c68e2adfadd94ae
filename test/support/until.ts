type Condition = () => boolean | Promise<boolean>;
/** A function is called at the timeout, so that it can show the last state. */
type Description = string | (() => string);

/** Checks a condition repeatedly until it is true. Without a description, the error shows the code of the condition. */
export async function until(
  ...given: [condition: Condition] | [what: Description, condition: Condition, timeoutMs?: number | undefined]
): Promise<void> {
  const [what, condition, timeoutMs = 60_000] = given.length === 1 ? [String(given[0]), given[0]] : given;
  const start = Date.now();
  while (!(await condition())) {
    const waitedMs = Date.now() - start;
    if (waitedMs > timeoutMs) {
      throw new Error(`not within ${timeoutMs / 1000} s: ${typeof what === "string" ? what : what()}`);
    }
    // Short waits end promptly, and long ones use little CPU.
    await new Promise((resolve) => setTimeout(resolve, Math.min(2 + waitedMs / 50, 20)));
  }
}
