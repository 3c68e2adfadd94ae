/**
 * Warns of mistakes of a program, such as options that a call ignores. They are no errors, because programs that ran with an earlier
 * version must keep running.
 */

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
  [/end$/i, "to", "{ from, to }"],
];

/** Limits the memory and the output if a program passes its data as options. */
const MAX_WARNINGS = 100;
const warnedByCode = new Map<string, Set<string>>();

/** Values are never printed, because they may be secret. */
export function warnOfUnknown(call: string, options: unknown, names: Readonly<Record<string, true>>): void {
  if (options === undefined || options === null) return;
  if (typeof options !== "object") {
    warnOnce(
      `${call} ignores a ${typeof options} in place of its options`,
      adviceFor(typeof options === "number" ? "ttl" : "", names),
    );
  } else if (options instanceof AbortSignal) {
    warnOnce(`${call} ignores a signal in place of its options`, adviceFor("signal", names));
  } else {
    for (const name of Object.keys(options)) {
      if (names[name] === true || (options as Record<string, unknown>)[name] === undefined) continue;
      warnOnce(`${call} ignores the option ${JSON.stringify(name)}`, adviceFor(name, names));
    }
  }
}

export function warnOnce(problem: string, advice: string, code = "QUORATE_UNKNOWN_OPTION"): void {
  const warned = warnedByCode.get(code) ?? new Set();
  warnedByCode.set(code, warned);
  if (warned.has(problem) || warned.size >= MAX_WARNINGS) return;
  warned.add(problem);
  process.emitWarning(`${problem}. ${advice}`, { code });
}

function adviceFor(given: string, known: object): string {
  const names = Object.keys(known);
  const alike = names.find((name) => name.toLowerCase() === given.toLowerCase().replaceAll("_", ""));
  if (alike !== undefined) return `Write { ${alike} }.`;
  const meant = MEANT.find(([pattern, option]) => pattern.test(given) && names.includes(option));
  if (meant !== undefined) return `Write ${meant[2]}.`;
  return names.length === 0 ? "It has no options." : `It takes { ${names.join(", ")} }.`;
}
