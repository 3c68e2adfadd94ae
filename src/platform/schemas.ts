/** Parts of the schemas for JSON that comes from a peer or a file. */
import * as v from "valibot";

const MAX_ITEMS = 128;

export type Schema<T> = v.GenericSchema<T>;

export const count = v.pipe(v.number(), v.safeInteger());

export function listOf<T>(item: Schema<T>, most = MAX_ITEMS): Schema<T[]> {
  return v.pipe(v.array(item), v.maxLength(most));
}

/** Does not compile unless each field of T has a schema, even an optional field. */
export function objectOf<T>(fields: Record<keyof T, v.GenericSchema>): Schema<T> {
  return v.object(fields) as Schema<unknown> as Schema<T>;
}

/** Returns undefined unless the bytes are JSON that fits the schema. The result keeps unknown fields. */
export function parseAs<T>(schema: Schema<T>, bytes: Buffer): T | undefined {
  try {
    const value: unknown = JSON.parse(bytes.toString());
    return v.is(schema, value) ? value : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
