import { existsSync, openSync, readSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Logger } from "../logging/log.ts";
import { loadKoffi } from "../process/koffi.ts";
import { isTested } from "../process/tested-engines.ts";
import { idleReturn } from "./idle-return.ts";
import type { ProcessMemory } from "./pressure.ts";
import { youngBuffersCollector } from "./young-buffers.ts";

const STATUS = "/proc/self/status";

interface OwnMemory extends ProcessMemory {
  returnIfIdle(residentBytes: number): void;
  collectIfBuffersGrew(): void;
}

type Collect = ProcessMemory["collect"];

/** Undefined in a chroot without /proc. The tools for a collection are loaded when the first one is needed. */
export function processMemory(log?: Logger): OwnMemory | undefined {
  const isLinux = process.platform === "linux";
  if (isLinux && !existsSync(STATUS)) return undefined;
  let collector: Collect | undefined;
  let trim: (() => void) | undefined;
  /** It is logged only when memory is short. */
  let trimError: string | undefined;
  const collect: Collect = (objects) => {
    collector ??= loadCollector();
    collector(objects);
  };
  const collectAndTrim: Collect = (objects) => {
    if (isLinux) trim ??= loadTrim((error) => (trimError = error));
    collect(objects);
    trim?.();
  };
  return {
    residentBytes: isLinux ? statusReader() : process.memoryUsage.rss,
    collect(objects) {
      collectAndTrim(objects);
      if (trimError) log?.warn({ error: trimError }, "cannot ask the C library to return free memory to the system");
      trimError = undefined;
    },
    collectIfBuffersGrew: youngBuffersCollector(
      () => collect("young"),
      () => getHeapStatistics().external_memory,
    ),
    returnIfIdle: idleReturn(() => collectAndTrim("young"), {
      now: () => performance.now(),
      busyMs: () => performance.eventLoopUtilization().active,
    }),
  };
}

/** Keeps the file open. Node opens one for each reading, which fails when the process has run out of descriptors. */
function statusReader(): () => number {
  const file = openSync(STATUS, "r");
  const buffer = Buffer.allocUnsafeSlow(64 << 10);
  return () => {
    const text = buffer.toString("latin1", 0, readSync(file, buffer, 0, buffer.length, 0));
    return 1024 * Number(/^VmRSS:\s*(\d+)/m.exec(text)?.[1] ?? 0);
  };
}

/**
 * Dead buffers must be freed when a collection returns, but V8 leaves that to another thread. A second collection waits for that
 * thread. However, it also makes all buffers in use long-lived, so that only a full collection can free them later.
 */
function loadCollector(): Collect {
  setFlagsFromString("--expose-gc");
  const gc: (options?: { type: "minor" }) => void = runInNewContext("gc");
  const hasFlag = isTested(process);
  return (objects) => {
    if (hasFlag) setFlagsFromString("--no-concurrent-array-buffer-sweeping");
    if (objects === "all") gc();
    else gc({ type: "minor" });
    if (hasFlag) setFlagsFromString("--concurrent-array-buffer-sweeping");
    else gc({ type: "minor" });
  };
}

/** glibc keeps freed memory in its arenas, unless it is at their end. */
function loadTrim(onError: (error: string) => void): () => void {
  try {
    const trim = loadKoffi().load(null).func("int malloc_trim(size_t pad)");
    return () => trim(0);
  } catch (error) {
    onError(String(error));
    return () => undefined;
  }
}
