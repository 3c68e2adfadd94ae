/** The time limit of a stop (src/server/lifecycle/incarnation.ts). */
const STOP_LIMIT_MS = 20_000;

/** Records when a process has waited for a disk that hangs or is slow. Short faults can overlap, and so outlast a stop. */
export class DiskDelays {
  /** In the order of time, and without overlaps. */
  readonly #spans: { readonly from: number; to: number }[] = [];

  /** An operation begins to wait now. */
  add(now: number, milliseconds: number): void {
    const last = this.#spans.at(-1);
    if (last !== undefined && now <= last.to) last.to = Math.max(last.to, now + milliseconds);
    else this.#spans.push({ from: now, to: now + milliseconds });
    while ((this.#spans[0]?.to ?? now) < now - STOP_LIMIT_MS) this.#spans.shift();
  }

  /** Whether the disk has taken most of the time of a stop that gives up now. A deadlock does not wait for the disk. */
  explainTimeoutAt(now: number): boolean {
    let delayedMs = 0;
    for (const { from, to } of this.#spans) {
      delayedMs += Math.max(0, Math.min(to, now) - Math.max(from, now - STOP_LIMIT_MS));
    }
    return delayedMs > 0.75 * STOP_LIMIT_MS;
  }
}
