/** Refuses options that a call does not have. Plain JavaScript can pass them, and the call would do something else than was meant. */

/** The names of all options of a type. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>;

/** For names that other clients of etcd use: the spelling here. The first row applies whose `option` the call has. */
const MEANT: readonly (readonly [given: RegExp, option: string, spelling: string])[] = [
  [/^(ttl|expir)/i, "ttlSeconds", "{ ttlSeconds }"],
  [/^lease/i, "keepLease", "{ lease: lease.id }, with a lease from `await db.lease({ ttlSeconds })`"],
  [/^(timeout|deadline)/i, "timeoutMs", "{ timeoutMs }"],
  [/^(timeout|deadline)/i, "signal", "{ signal: AbortSignal.timeout(milliseconds) }"],
  [/^prev/i, "withPrevious", "{ withPrevious: true }"],
  [/^serializable$/i, "mayBeStale", "{ mayBeStale: true }"],
  [/^(username|password|auth)$/i, "user", "{ user: { name, password } }"],
  [/^(hosts?|urls?|address(es)?|endpoint)$/i, "endpoints", "{ endpoints }"],
  [/prefix$/i, "namespace", "{ namespace }"],
  [/end$/i, "to", "{ from, to }"],
];

/** Throws a TypeError that names the right option. Values are never printed, because they may be secret. */
export function checkOptions(call: string, options: unknown, names: Readonly<Record<string, true>>): void {
  if (options === undefined || options === null) return;
  if (typeof options !== "object") {
    const advice = adviceFor(typeof options === "number" ? "ttl" : "", names);
    throw new TypeError(`${call} has a ${typeof options} in place of its options. ${advice}`);
  }
  if (options instanceof AbortSignal)
    throw new TypeError(`${call} has a signal in place of its options. ${adviceFor("signal", names)}`);
  for (const name of Object.keys(options)) {
    if (names[name] === true || (options as Record<string, unknown>)[name] === undefined) continue;
    throw new TypeError(`${call} has no option ${JSON.stringify(name)}. ${adviceFor(name, names)}`);
  }
}

/** For a call that a program may also pass to `map`, which adds an index. */
export function checkNoOptions(call: string, surplus: unknown): void {
  if (typeof surplus === "object") checkOptions(call, surplus, {});
}

/** Throws a TypeError if a call would ignore `ttlSeconds`. */
export function checkOneLifetime(ttlSeconds: number | undefined, hasLease: boolean): void {
  if (ttlSeconds !== undefined && hasLease)
    throw new TypeError("a key expires either after ttlSeconds or with its lease. Leave out one of the two options.");
}

function adviceFor(given: string, known: object): string {
  const names = Object.keys(known);
  const alike = names.find((name) => name.toLowerCase() === given.toLowerCase().replaceAll("_", ""));
  if (alike !== undefined) return `Write { ${alike} }.`;
  const meant = MEANT.find(([pattern, option]) => pattern.test(given) && names.includes(option));
  if (meant !== undefined) return `Write ${meant[2]}.`;
  return names.length === 0 ? "It has no options." : `It takes { ${names.join(", ")} }.`;
}
