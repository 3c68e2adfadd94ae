/**
 * Lets `JSON.stringify` write the bigints of a result as decimal strings. The method is not enumerable, so comparisons and copies
 * of the result do not see it.
 */
export function withJsonForm<Result extends object>(result: Result): Result {
  if (!Object.values(result).some((field) => typeof field === "bigint")) return result;
  return Object.defineProperty(result, "toJSON", { value: toJSON, writable: true, configurable: true });
}

function toJSON(this: object): object {
  // The program has chosen its own form.
  if ("toJSON" in BigInt.prototype) return { ...this };
  return Object.fromEntries(
    Object.entries(this).map(([name, field]) => [name, typeof field === "bigint" ? String(field) : field]),
  );
}
