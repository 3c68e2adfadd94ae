/**
 * Keeps the client's own work out of the program's traces. All copies of OpenTelemetry's API share their state under these
 * symbols, so the client needs no dependency on it.
 */
const API = Symbol.for("opentelemetry.js.api.1");
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");

interface Context {
  deleteValue(key: symbol): Context;
}

interface Api {
  readonly context?: {
    active(): Context;
    with<Result>(context: Context, run: () => Result): Result;
  };
}

/** Runs `work`, and all that it starts, without an active span. The program's other uses of AsyncLocalStorage are kept. */
export function inBackground<Result>(work: () => Result): Result {
  const manager = (Reflect.get(globalThis, API) as Api | undefined)?.context;
  return manager === undefined ? work() : manager.with(manager.active().deleteValue(SPAN), work);
}
