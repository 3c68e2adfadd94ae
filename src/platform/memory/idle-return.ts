const CHECK_MS = 900;
/** A process is calm while its event loop works for less than this share of the time. */
const CALM_SHARE = 0.1;
/** V8 shrinks its space for young objects at a collection that follows five seconds with few allocations. */
const SHRINK_MS = 5_500;
/** After a break that was too short, further breaks are ignored for this long. */
const AGAIN_MS = 15_000;
/** A return is worth its time after the memory has grown by this factor. */
const GROWTH = 1.2;

export interface Activity {
  now(): number;
  /** The total time in which the event loop has worked. */
  busyMs(): number;
}

/**
 * Returns the memory of the start or of a burst to the system, once the process is calm. An idle process allocates too little
 * to cause a collection. Call the result regularly with the resident memory.
 *
 * A forced collection of the whole heap would free little more, and V8 would discard the compiled code of all requests.
 */
export function idleReturn(collectYoung: () => void, activity: Activity): (residentBytes: number) => void {
  let last = { at: activity.now(), busyMs: activity.busyMs() };
  /** Since the last return. */
  let lowestBytes = 0;
  let againAt = 0;
  let calmSince: number | undefined;
  return (residentBytes) => {
    const at = activity.now();
    if (at - last.at < CHECK_MS) return;
    lowestBytes = Math.min(lowestBytes, residentBytes);
    if (activity.busyMs() - last.busyMs > CALM_SHARE * (at - last.at)) calmSince = undefined;
    else if (calmSince === undefined && residentBytes > GROWTH * lowestBytes && at >= againAt) {
      againAt = at + AGAIN_MS;
      collectYoung();
      calmSince = at;
    } else if (calmSince !== undefined && at - calmSince >= SHRINK_MS) {
      collectYoung();
      calmSince = undefined;
      againAt = 0;
      lowestBytes = residentBytes;
    }
    last = { at, busyMs: activity.busyMs() };
  };
}
