import { isError } from "../../../storage/is-error.ts";
/** Formats ids in hexadecimal, as etcd does, and errors as text. */
export function printable(fields: object): object {
  const entries = Object.entries(fields).map(([name, value]: [string, unknown]) => {
    if (typeof value === "bigint") return [name, BigInt.asUintN(64, value).toString(16)];
    return [name, isError(value) ? String(value) : value];
  });
  return Object.fromEntries(entries);
}
