/** Times of day. The texts of the doctor are in the time zone of the command, so the whole page uses that zone. */

function knownZone(timeZone = "UTC"): string {
  try {
    return new Intl.DateTimeFormat("en-GB", { timeZone }).resolvedOptions().timeZone;
  } catch (error) {
    // The browser may be older than the zone.
    if (error instanceof RangeError) return "UTC";
    throw error;
  }
}

export const timeZone = knownZone(document.body.dataset.timeZone);

const WITH_SECONDS = new Intl.DateTimeFormat("en-GB", { timeZone, timeStyle: "medium" });
const WITHOUT_SECONDS = new Intl.DateTimeFormat("en-GB", { timeZone, timeStyle: "short" });
const DAY = new Intl.DateTimeFormat("sv-SE", { timeZone, dateStyle: "short" });

/** Such as "14:05:09". `at` is in milliseconds since 1970. */
export const clockText = (at: number, withSeconds = true): string =>
  (withSeconds ? WITH_SECONDS : WITHOUT_SECONDS).format(at);

/** Such as "14:05:09" today, otherwise "2026-01-31 14:05:09". */
export const dayAndClockText = (at: number): string =>
  DAY.format(at) === DAY.format() ? clockText(at) : `${DAY.format(at)} ${clockText(at)}`;

const now = new Date();
/** Whether the clock of the browser shows another time, as it may through an SSH tunnel. */
export const isForeignZone = clockText(now.getTime()) !== now.toLocaleTimeString("en-GB");
