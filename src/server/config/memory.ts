import { MIN_MEMORY_BYTES } from "../../platform/memory/shares.ts";
import { mib } from "../../platform/process/heap-limit.ts";
import { ConfigError, parseBytes } from "./flag-values.ts";

/** Below this, the heap has hardly any room for keys. */
const LOWEST_LIMIT_BYTES = 128 << 20;

/** The memory of a member: the value of --memory-limit, at most what is available. Throws ConfigError. */
export function memoryBytesOf(value: string, availableBytes: number, warnings: string[]): number {
  const given = parseBytes({ name: "memory-limit" }, value || "0");
  if (given > 0 && given < LOWEST_LIMIT_BYTES) {
    throw new ConfigError(
      `--memory-limit ${value} is ${given} bytes, and no member runs in less than ${mib(LOWEST_LIMIT_BYTES)} MiB: ` +
        `give it ${mib(MIN_MEMORY_BYTES)}MiB or more`,
    );
  }
  if (given > availableBytes) {
    warnings.push(
      `--memory-limit ${value} is more than the container or machine has: using ${mib(availableBytes)} MiB`,
    );
  }
  const bytes = Math.min(given || availableBytes, availableBytes);
  if (bytes < MIN_MEMORY_BYTES) {
    const effect = bytes < LOWEST_LIMIT_BYTES ? 'answer puts with "database space exceeded"' : "refuse large requests";
    warnings.push(
      `too little memory: this member has ${mib(bytes)} MiB, and needs ${mib(MIN_MEMORY_BYTES)} MiB. It may ${effect}, ` +
        `or be killed under load. Raise ${bytes === availableBytes ? "the limit of its container" : "--memory-limit"}`,
    );
  }
  return bytes;
}
