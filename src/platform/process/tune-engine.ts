import { setFlagsFromString } from "node:v8";
import { thisEngine, tuningFlags } from "./engine-flags.ts";

/**
 * Call this after the code is loaded, because V8 refuses code caches from then on. Node warns against late flags in general, but
 * these only choose when V8 collects garbage and compiles, and where it puts new objects.
 */
export function tuneEngine(): void {
  const options = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  for (const flag of tuningFlags(thisEngine(options))) setFlagsFromString(flag);
}
