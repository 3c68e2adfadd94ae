import type { Session } from "node:inspector/promises";
import { setTimeout as wait } from "node:timers/promises";

const DEFAULT_SECONDS = 30;
const MAX_SECONDS = 600;
/** Allocated bytes between two samples of the heap. */
const HEAP_SAMPLE_BYTES = 64 << 10;

export interface Profiler {
  start(session: Session): Promise<unknown>;
  stop(session: Session): Promise<{ readonly profile: object }>;
}

/** Records where the process spends its CPU time, in the format of .cpuprofile files. */
export const CPU_PROFILER: Profiler = {
  start: (session) => session.post("Profiler.enable").then(() => session.post("Profiler.start")),
  stop: (session) => session.post("Profiler.stop"),
};

/** Records where memory was allocated that is still in use at the end, in the format of .heapprofile files. */
export const HEAP_PROFILER: Profiler = {
  start: (session) => session.post("HeapProfiler.startSampling", { samplingInterval: HEAP_SAMPLE_BYTES }),
  stop: (session) => session.post("HeapProfiler.stopSampling"),
};

/** V8 supports only one profile of a kind at a time. */
const running = new Set<Profiler>();

/** As in Go, 30 is used in place of a missing or wrong number. */
export function secondsOf(text: string | null): number {
  const seconds = /^\d{1,9}$/.test(text ?? "") ? Number(text) : 0;
  return seconds === 0 ? DEFAULT_SECONDS : Math.min(seconds, MAX_SECONDS);
}

/** Resolves with undefined if the profiler is running already. Ends early if `until` is aborted. */
export async function record(profiler: Profiler, seconds: number, until: AbortSignal): Promise<string | undefined> {
  // Loading this module would slow down every start.
  const { Session } = await import("node:inspector/promises");
  if (running.has(profiler)) return undefined;
  running.add(profiler);
  const session = new Session();
  session.connect();
  try {
    await profiler.start(session);
    await wait(seconds * 1_000, undefined, { signal: until }).catch(() => undefined);
    return JSON.stringify((await profiler.stop(session)).profile);
  } finally {
    session.disconnect();
    running.delete(profiler);
  }
}
