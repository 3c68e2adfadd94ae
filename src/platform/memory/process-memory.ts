import { existsSync, openSync, readSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Logger } from "../logging/log.ts";
import { loadKoffi } from "../process/koffi.ts";
import { idleReturn } from "./idle-return.ts";
import type { ProcessMemory } from "./pressure.ts";

const STATUS = "/proc/self/status";

interface OwnMemory extends ProcessMemory {
  returnIfIdle(residentBytes: number): void;
}

type Collect = (options?: { type: "minor" }) => void;

/** Undefined in a chroot without /proc. The tools for a collection are loaded when the first one is needed. */
export function processMemory(log: Logger): OwnMemory | undefined {
  const isLinux = process.platform === "linux";
  if (isLinux && !existsSync(STATUS)) return undefined;
  let tools: { collect: Collect; trim: (() => void) | undefined } | undefined;
  /** It is logged only when memory is short. */
  let trimError: string | undefined;
  const collect: ProcessMemory["collect"] = (objects) => {
    tools ??= { collect: loadCollector(), trim: isLinux ? loadTrim((error) => (trimError = error)) : undefined };
    if (objects === "all") tools.collect();
    // Another thread frees the dead buffers. The next collection waits for it.
    else tools.collect({ type: "minor" });
    tools.collect({ type: "minor" });
    tools.trim?.();
  };
  return {
    residentBytes: isLinux ? statusReader() : process.memoryUsage.rss,
    collect(objects) {
      collect(objects);
      if (trimError) log.warn({ error: trimError }, "cannot ask the C library to return free memory to the system");
      trimError = undefined;
    },
    returnIfIdle: idleReturn(() => collect("young"), {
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

function loadCollector(): Collect {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc");
}

/** glibc keeps freed memory in its arenas, unless it is at their end. */
function loadTrim(onError: (error: string) => void): (() => void) | undefined {
  try {
    const trim = loadKoffi().load(null).func("int malloc_trim(size_t pad)");
    return () => trim(0);
  } catch (error) {
    onError(String(error));
    return undefined;
  }
}
