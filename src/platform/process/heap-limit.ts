import { heapMibIn } from "./engine-flags.ts";

/** V8 includes the memory for young objects in its limit. This much is assumed if no option says what remains. */
const YOUNG_BYTES = 3 * (32 << 20);

/** The heap of a member without keys and clients. */
const PROGRAM_BYTES = 40 << 20;
/**
 * Writes are refused when the state takes this share of the rest of the heap limit. The remainder is for requests, rows
 * that wait for the disk, watchers and connections. The largest single need is a request that deletes all keys: until it
 * is on the disk, it takes more memory than the keys.
 */
const QUOTA_SHARE = 0.375;
/** Entries that were proposed before the alarm still have to be applied. Beyond this share the member stops instead. */
const STOP_SHARE = 0.75;
const MIB = 1024 ** 2;

/** The size that long-lived objects can reach before V8 aborts the process. It is about --max-old-space-size. */
export function heapLimitBytes(youngBytes = YOUNG_BYTES): number {
  // The executable needs `mib` before it replaces its process, and node:v8 takes milliseconds to load.
  const all = process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit;
  const given = heapMibIn([process.env.NODE_OPTIONS, ...process.execArgv].join(" "));
  return given === undefined ? all - youngBytes : Math.min(all, given * MIB);
}

/** The part of a heap that the replicated state may take before writes are refused. */
export function stateQuotaBytes(heapBytes: number): number {
  return Math.max(0, heapBytes - PROGRAM_BYTES) * QUOTA_SHARE;
}

/** Throws if a state of this size can no longer be held. Without this check V8 would abort the process soon. */
export function checkHeap(heapBytes: number, stateBytes: number): void {
  if (stateBytes <= heapBytes * STOP_SHARE) return;
  throw new Error(
    `the keys of this cluster do not fit into this member's memory: they take more than ${mib(stateBytes)} MiB, and its heap ` +
      `limit is ${mib(heapBytes)} MiB. Start it with NODE_OPTIONS=--max-old-space-size=${mib(stateBytes / QUOTA_SHARE + PROGRAM_BYTES)} or ` +
      "more, as the other members",
  );
}

/** Rounds up, so that no figure is 0. */
export function mib(bytes: number): number {
  return Math.ceil(bytes / MIB);
}
