/** One value for each label. A value is created when its label is first used. */
export class Labelled<T> {
  readonly #create: () => T;
  readonly #values = new Map<string, T>();

  constructor(create: () => T) {
    this.#create = create;
  }

  of(label: string): T {
    let value = this.#values.get(label);
    if (value === undefined) {
      value = this.#create();
      this.#values.set(label, value);
    }
    return value;
  }

  has(label: string): boolean {
    return this.#values.has(label);
  }

  get size(): number {
    return this.#values.size;
  }

  [Symbol.iterator](): IterableIterator<[label: string, value: T]> {
    return this.#values[Symbol.iterator]();
  }
}
