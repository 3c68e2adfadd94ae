/** Hides the user and the password of each URL in a text. The text may be JSON. */
export function withoutCredentials(text: string): string {
  return text.includes("@") ? text.replace(/:\/\/[^\s/"\\]+@/g, "://(hidden)@") : text;
}
