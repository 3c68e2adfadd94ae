import { types } from "node:util";

/** Jest runs a program with its own class `Error`, of which the errors of Node and of native modules are no instances. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}
