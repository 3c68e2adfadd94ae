import { inspect } from "node:util";

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === "function";
}

/** For the result of a callback that the client does not await. An unhandled rejection would end the program. */
export function warnIfRejected(callback: string, result: unknown): void {
  if (!isThenable(result)) return;
  result.then(undefined, (error: unknown) =>
    process.emitWarning(`${callback} failed: ${inspect(error)}`, { code: "QUORATE_CALLBACK_FAILED" }),
  );
}
