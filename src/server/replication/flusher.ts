import type { Backend } from "../../../storage/backend.ts";
import type { Env, Timer } from "../../platform/env.ts";
import type { Observer } from "../../platform/metrics/observer.ts";

export interface FlusherDeps {
  readonly backend: Backend;
  readonly env: Env;
  readonly observer: Pick<Observer, "flushes">;
  /** The last entry whose changes are staged. */
  readonly appliedIndex: () => number;
  /** The state machine is on disk up to this index. */
  readonly onFlushed: (index: number) => void;
  readonly onFailed: (error: unknown) => void;
  readonly intervalMs: number;
  /** That many staged bytes are written before the interval is over. */
  readonly atBytes: number;
}

/** Decides when the staged changes of the state store go to disk. Only one flush runs at a time. */
export class Flusher {
  readonly #deps: FlusherDeps;
  #timer: Timer | undefined;
  #flushing: Promise<void> | undefined;
  /**
   * Share of the interval and of the staged bytes that triggers the next flush. It is random for each flush. Otherwise
   * members that were started together would all flush at the same time, and writes would wait for a quorum.
   */
  #share: number;
  #hasEnded = false;
  #startedAt = 0;

  constructor(deps: FlusherDeps) {
    this.#deps = deps;
    this.#share = shareOf(deps.env);
  }

  /** The flush that is running, if any. It never rejects. */
  get flushing(): Promise<void> | undefined {
    return this.#flushing;
  }

  /** The start of the flush that is running, if any. */
  get flushingSince(): number | undefined {
    return this.#flushing && this.#startedAt;
  }

  /** Called after changes were staged. */
  schedule(): void {
    const staged = this.#deps.backend.stagedBytes;
    if (this.#hasEnded || this.#flushing !== undefined || staged === 0) return;
    if (staged >= this.#deps.atBytes * this.#share) {
      this.#flush();
    } else {
      this.#timer ??= this.#deps.env.setTimer(() => this.#flush(), this.#deps.intervalMs * this.#share);
    }
  }

  /** Resolves when all changes that are staged now are on disk, or when that has failed. */
  async flushed(): Promise<void> {
    // A running flush may have started before the last changes were staged.
    await this.#flushing;
    this.#flush();
    await this.#flushing;
  }

  /** No further flush starts. A running one continues. */
  end(): void {
    this.#hasEnded = true;
    this.#timer?.cancel();
  }

  #flush(): void {
    if (this.#hasEnded || this.#flushing !== undefined) return;
    const { backend, env, observer, appliedIndex, onFlushed, onFailed } = this.#deps;
    this.#timer?.cancel();
    this.#timer = undefined;
    const index = appliedIndex();
    this.#share = shareOf(env);
    this.#startedAt = env.now();
    this.#flushing = backend
      .flush()
      .then(() => {
        observer.flushes.observe((env.now() - this.#startedAt) / 1_000);
        this.#flushing = undefined;
        if (this.#hasEnded) return;
        onFlushed(index);
        this.schedule();
      })
      .catch((error: unknown) => {
        this.#flushing = undefined;
        onFailed(error);
      });
  }
}

const SHARES = 1 << 16;

/** A random share between 0.6 and 1. */
function shareOf(env: Env): number {
  return 0.6 + (0.4 * env.random(SHARES)) / SHARES;
}
