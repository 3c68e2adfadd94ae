/** The console's page includes this module, so it imports nothing from Node. */

/** Limits the memory and the output if a problem names the program's data. */
const MAX_WARNINGS = 100;
const warnedByCode = new Map<string, Set<string>>();

/** Reports a likely mistake of a program as a process warning. */
export function warnOnce(problem: string, advice: string, code: string): void {
  const warned = warnedByCode.get(code) ?? new Set();
  warnedByCode.set(code, warned);
  if (warned.has(problem) || warned.size >= MAX_WARNINGS) return;
  warned.add(problem);
  process.emitWarning(`${problem}. ${advice}`, { code });
}
