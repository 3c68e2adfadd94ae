import { ApiError, Code } from "../../../api/errors.ts";
import type { MemoryPressure } from "../../../platform/memory/pressure.ts";
import { mib } from "../../../platform/process/heap-limit.ts";

/** Smaller requests are always served, so that locks, leases and deletes go on. */
const LARGE_BYTES = 64 << 10;

/** The last step under memory pressure. Throws an ApiError if a request needs many bytes. */
export function refuseIfLarge(pressure: MemoryPressure, bytes: number): void {
  if (bytes <= LARGE_BYTES) return;
  pressure.refusals++;
  throw new ApiError(
    Code.ResourceExhausted,
    `quorate: this member has nearly used up its ${mib(pressure.limitBytes)} MiB of memory, and has not carried out a ` +
      `request that needs ${bytes} bytes: try again later, send smaller requests, or give the member more memory`,
  );
}
