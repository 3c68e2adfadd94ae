import { inModule, type Position } from "./bundled-modules.ts";

/** Files that pass a line on for their caller. */
const PASSES_ON = /[\\/]logging[\\/](quiet-)?log[\w-]*\.js$/;

/** Returns file and line of the call of `entry`, such as member/life.js:73, in the form of etcd's `caller`. */
export function callerOf(entry: (...args: never[]) => unknown): string {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const trace: { stack?: unknown } = {};
  Error.stackTraceLimit = 3;
  // Formatting a whole stack would take much longer.
  Error.prepareStackTrace = (_, sites) => sites;
  Error.captureStackTrace(trace, entry);
  const sites = trace.stack as readonly NodeJS.CallSite[];
  Error.stackTraceLimit = stackTraceLimit;
  Error.prepareStackTrace = prepareStackTrace;
  for (const site of sites) {
    const { file, line } = positionOf(site);
    if (!PASSES_ON.test(file)) return `${file.split(/[\\/]/).slice(-2).join("/")}:${line}`;
  }
  return "";
}

function positionOf(site: NodeJS.CallSite): Position {
  return inModule({ file: site.getFileName() ?? "", line: site.getLineNumber() ?? 0 });
}
