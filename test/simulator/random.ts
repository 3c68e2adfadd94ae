import { hashText } from "./trace.ts";
/**
 * Random numbers from a seed (sfc32). `split` returns an independent stream by name. The numbers that one part of the
 * simulator draws never change those of another part. So a fault that is disabled leaves the rest of the run unchanged.
 */
export class Random {
  readonly #name: string;
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  constructor(name: string) {
    this.#name = name;
    const seed = seedOf(name);
    this.#a = seed ^ 0x9e3779b9;
    this.#b = seedOf(`${name}/b`) ^ seed;
    this.#c = seedOf(`c/${name}`);
    for (let i = 0; i < 12; i++) this.uint32();
  }

  split(name: string): Random {
    return new Random(`${this.#name}/${name}`);
  }

  uint32(): number {
    const t = (((this.#a + this.#b) | 0) + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = ((this.#c << 21) | (this.#c >>> 11)) + t;
    return t >>> 0;
  }

  /** Returns a number in [0, 1). */
  fraction(): number {
    return this.uint32() / 4_294_967_296;
  }

  /** Returns an integer in [0, n), with n <= 2^48. */
  below(n: number): number {
    if (n <= 4_294_967_296) return Math.floor(this.fraction() * n);
    return Math.floor((this.uint32() * 65_536 + (this.uint32() >>> 16)) / (2 ** 48 / n));
  }

  /** Returns an integer in [from, to]. */
  between(from: number, to: number): number {
    return from + this.below(to - from + 1);
  }

  real(from: number, to: number): number {
    return from + this.fraction() * (to - from);
  }

  /** Uniform over orders of magnitude: as often between 1 and 10 as between 10 and 100. */
  logReal(from: number, to: number): number {
    return Math.exp(this.real(Math.log(from), Math.log(to)));
  }

  /** The time until the next of events that are independent of each other. */
  exponential(mean: number): number {
    return -Math.log(1 - this.fraction()) * mean;
  }

  chance(probability: number): boolean {
    return this.fraction() < probability;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.below(items.length)];
    if (item === undefined) throw new Error(`${this.#name}: nothing to pick from`);
    return item;
  }

  /** Chooses by weight. Items with weight 0 are never chosen. */
  weighted<T>(items: readonly (readonly [weight: number, item: T])[]): T {
    let at = this.fraction() * items.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, item] of items) {
      if (weight > 0 && at < weight) return item;
      at -= weight;
    }
    return this.pick(items.filter(([weight]) => weight > 0))[1];
  }

  shuffled<T>(items: readonly T[]): T[] {
    const result = [...items];
    for (let i = result.length - 1; i > 0; i--) {
      const j = this.below(i + 1);
      const swap = result[i] as T;
      result[i] = result[j] as T;
      result[j] = swap;
    }
    return result;
  }
}

function seedOf(text: string): number {
  let hash = hashText(text);
  hash = Math.imul(hash ^ (hash >>> 16), 0x7feb352d);
  hash = Math.imul(hash ^ (hash >>> 15), 0x846ca68b);
  return (hash ^ (hash >>> 16)) >>> 0;
}
