/** Shorter steps do not explain a slow request. */
const MIN_MS = 10;
const MAX_STEPS = 256;

interface Step {
  readonly name: string;
  readonly from: number;
  readonly to: number;
}

/**
 * Remembers the last slow steps that many requests share, such as a sync of the log. So the log can say which step took the
 * time of a slow request, although no request is measured step by step. All times are those of env.now().
 */
export class SlowSteps {
  readonly #steps: Step[] = [];

  add(name: string, from: number, to: number): void {
    if (to - from < MIN_MS) return;
    if (this.#steps.length === MAX_STEPS) this.#steps.shift();
    this.#steps.push({ name, from, to });
  }

  /** Returns how much of the time from `from` to `to` each step took. Steps of different names can overlap. */
  between(from: number, to: number): Readonly<Record<string, string>> {
    const sums = new Map<string, { until: number; ms: number }>();
    for (const step of [...this.#steps].sort((a, b) => a.from - b.from)) {
      const sum = sums.get(step.name) ?? { until: from, ms: 0 };
      const end = Math.min(step.to, to);
      const ms = end - Math.max(step.from, sum.until);
      if (ms > 0) sums.set(step.name, { until: end, ms: sum.ms + ms });
    }
    return Object.fromEntries([...sums].map(([name, { ms }]) => [name, durationText(ms)]));
  }
}

/** In Go's notation, as in the log of etcd: 350.2ms, 1.5s. */
export function durationText(ms: number): string {
  return ms < 1_000 ? `${Number(ms.toFixed(3))}ms` : `${Number((ms / 1_000).toFixed(3))}s`;
}
