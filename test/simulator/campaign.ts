import { inParallel } from "../support/harness.ts";
import { type Answer, addTo, createSummary, type Summary } from "./summary.ts";
import { WorkerFailure, WorkerProcess } from "./worker-process.ts";

export interface Seeds {
  readonly count: number;
  readonly at: (position: number) => string;
}

export interface CampaignOptions {
  /** The bundled worker and its arguments. */
  readonly words: readonly string[];
  readonly seeds: Seeds;
  readonly jobs: number;
  /** No seed starts after this time, in milliseconds of the wall clock. May be Infinity. */
  readonly until: number;
  /** A seed that takes longer has failed. */
  readonly seedLimitMs: number;
  readonly onFailure: (seed: string, what: Answer | WorkerFailure) => void;
  /** Ends the run at once. The running seeds are ignored. */
  readonly ended: AbortSignal;
}

/**
 * Runs many seeds in several processes, each with one seed at a time. If a seed kills its process, that seed has
 * failed.
 */
export class Campaign {
  readonly summary: Summary = createSummary();
  readonly #options: CampaignOptions;
  readonly #startedAt = Date.now();
  #next = 0;

  constructor(options: CampaignOptions) {
    this.#options = options;
  }

  get elapsedMs(): number {
    return Date.now() - this.#startedAt;
  }

  async run(): Promise<void> {
    await inParallel(this.#options.jobs, async () => {
      while (this.#hasMore()) await this.#workOn();
    });
  }

  /** Returns one line of at most 80 characters. */
  progress(): string {
    const { seeds, until } = this.#options;
    const { seeds: done, simulatedMs, failures } = this.summary;
    const { elapsedMs } = this;
    const left = Math.min(
      done === 0 ? Infinity : ((seeds.count - done) * elapsedMs) / done,
      Math.max(0, until - Date.now()),
    );
    const words = [
      `${done}${seeds.count < Infinity ? ` of ${seeds.count}` : ""} seeds`,
      `${(simulatedMs / 3_600_000).toFixed(2)} h`,
      `${(simulatedMs / elapsedMs).toFixed(0)} s a second`,
      `${failures.length} failures`,
      ...(left < Infinity ? [`${(left / 60_000).toFixed(1)} min left`] : []),
    ];
    return words.join(", ");
  }

  #hasMore(): boolean {
    const { seeds, until, ended } = this.#options;
    return !ended.aborted && this.#next < seeds.count && Date.now() < until;
  }

  /** Works until no seed is left, or until the process has exited. */
  async #workOn(): Promise<void> {
    const { words, seeds, seedLimitMs, onFailure, ended } = this.#options;
    const worker = new WorkerProcess(words, ended);
    while (this.#hasMore()) {
      const seed = seeds.at(this.#next++);
      const answer = await worker.run(seed, seedLimitMs);
      if (ended.aborted) return;
      if (answer instanceof WorkerFailure) {
        this.summary.seeds++;
        this.summary.failures.push({ seed, checker: "worker", message: answer.message });
        return onFailure(seed, answer);
      }
      addTo(this.summary, answer);
      if (answer.result.failure !== undefined) onFailure(seed, answer);
    }
    worker.end();
  }
}
