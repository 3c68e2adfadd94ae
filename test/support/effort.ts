/**
 * The size of a seeded or exhaustive test. `npm run soak` runs each test file that imports this module again, with
 * THOROUGH=1.
 */
export function effort<T>(quick: T, thorough: T): T {
  return process.env.THOROUGH === "1" ? thorough : quick;
}
