/** Checks JSON that comes from a peer or a file. Unknown fields are ignored. */
const MAX_ITEMS = 128;

export type Check = (value: unknown) => boolean;
export const text: Check = (value) => typeof value === "string";
export const flag: Check = (value) => typeof value === "boolean";
export const count: Check = Number.isSafeInteger;

export function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

export function list(check: Check, most = MAX_ITEMS): Check {
  return (value) => Array.isArray(value) && value.length <= most && value.every(check);
}

export function shape<T>(fields: Record<keyof T, Check>): (value: unknown) => value is T {
  return (value): value is T =>
    typeof value === "object" &&
    value !== null &&
    Object.entries<Check>(fields).every(([name, check]) => check(Reflect.get(value, name)));
}

/** Returns undefined unless the bytes are JSON of this shape. */
export function parseAs<T>(isValid: (value: unknown) => value is T, bytes: Buffer): T | undefined {
  try {
    const value: unknown = JSON.parse(bytes.toString());
    return isValid(value) ? value : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
