import { readFileSync } from "node:fs";
import type { Logger } from "../logging/log.ts";
import { loadKoffi } from "../process/koffi.ts";

/** The value of Linux. */
const MADV_DONTNEED = 4;
/** The first requests still load modules of Node. */
const DELAY_MS = 2_000;

/**
 * Takes the read-only data of the program's file out of the resident memory. Only the start needs most of it: Node's snapshot
 * and modules, and the bundles inside the single executable. The mappings stay, so the kernel finds a page again when it is
 * needed, also after an upgrade has deleted the file.
 */
export function releaseProgramDataSoon(log: Logger): void {
  if (process.platform !== "linux") return;
  setTimeout(() => {
    try {
      release();
    } catch (error) {
      // There is no /proc or no koffi. The kernel still reclaims these pages when it needs the memory.
      log.debug({ error: String(error) }, "cannot release the read-only data of the program");
    }
  }, DELAY_MS).unref();
}

function release(): void {
  const madvise = loadKoffi().load(null).func("int madvise(uintptr_t address, size_t length, int advice)");
  for (const { start, end } of unchangedMappings(readFileSync("/proc/self/smaps", "utf8"), process.execPath)) {
    // The call fails for locked memory, which then stays resident as it should.
    madvise(start, end - start, MADV_DONTNEED);
  }
}

/** The loader changes some pages before it makes them read-only. Releasing those would undo the change. */
export function unchangedMappings(smaps: string, path: string): { start: bigint; end: bigint }[] {
  return smaps.split(/^(?=[\da-f]+-)/m).flatMap((mapping) => {
    const [, start, end, file] = /^(\w+)-(\w+) r--p \S+ \S+ \d+ +(.*?)(?: \(deleted\))?\n/.exec(mapping) ?? [];
    const isUnchanged = file === path && /^Anonymous: +0 kB$/m.test(mapping) && /^Swap: +0 kB$/m.test(mapping);
    return isUnchanged ? [{ start: BigInt(`0x${start}`), end: BigInt(`0x${end}`) }] : [];
  });
}
