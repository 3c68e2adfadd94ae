/** Hides the user and the password of each URL in a text. The text may be JSON. */
export function withoutCredentials(text: string): string {
  return text.includes("@") ? text.replace(/:\/\/[^\s/"\\]+@/g, "://(hidden)@") : text;
}

/** Does the same for each text in lists and plain objects. Other values stay as they are. */
export function fieldsWithoutCredentials<Value>(value: Value): Value;
export function fieldsWithoutCredentials(value: unknown): unknown {
  if (typeof value === "string") return withoutCredentials(value);
  if (Array.isArray(value)) return value.map(fieldsWithoutCredentials);
  if (typeof value !== "object" || value?.constructor !== Object) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, fieldsWithoutCredentials(part)]));
}
