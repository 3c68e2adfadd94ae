import { existsSync, openSync, readSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Logger } from "../logging/log.ts";
import { loadKoffi } from "../process/koffi.ts";
import type { ProcessMemory } from "./pressure.ts";

const STATUS = "/proc/self/status";

type Collect = (options?: { type: "minor" }) => void;

/** Undefined in a chroot without /proc. The tools for a collection are loaded when the first one is needed. */
export function processMemory(log: Logger): ProcessMemory | undefined {
  const isLinux = process.platform === "linux";
  if (isLinux && !existsSync(STATUS)) return undefined;
  let tools: { collect: Collect; trim: (() => void) | undefined } | undefined;
  return {
    residentBytes: isLinux ? statusReader() : process.memoryUsage.rss,
    collect(objects) {
      tools ??= { collect: loadCollector(), trim: isLinux ? loadTrim(log) : undefined };
      if (objects === "all") tools.collect();
      // Another thread frees the dead buffers. The next collection waits for it.
      else tools.collect({ type: "minor" });
      tools.collect({ type: "minor" });
      tools.trim?.();
    },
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
function loadTrim(log: Logger): (() => void) | undefined {
  try {
    const trim = loadKoffi().load(null).func("int malloc_trim(size_t pad)");
    return () => trim(0);
  } catch (error) {
    log.warn({ error: String(error) }, "cannot ask the C library to return free memory to the system");
    return undefined;
  }
}
