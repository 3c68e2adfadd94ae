/** A loop over watchers that yields after each of them. */
export type Chore = Generator<undefined, void, undefined>;

/** Runs loops over many watchers in slices. A short loop usually ends within `add`. */
export class Chores {
  readonly #sliceSteps: number;
  readonly #waiting = new Set<Chore>();
  /** Shared by all chores, because a connection that closes adds one for each of its streams. */
  #stepsLeft: number;

  constructor(sliceSteps: number) {
    this.#sliceSteps = sliceSteps;
    this.#stepsLeft = sliceSteps;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  add(chore: Chore): void {
    for (; this.#stepsLeft > 0; this.#stepsLeft--) if (chore.next().done) return;
    this.#waiting.add(chore);
  }

  /** Begins the next slice. The chores take turns. */
  serve(): void {
    this.#stepsLeft = this.#sliceSteps;
    for (const chore of this.#waiting) {
      if (this.#stepsLeft === 0) return;
      this.#waiting.delete(chore);
      this.add(chore);
    }
  }
}
