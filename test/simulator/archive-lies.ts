/** A store whose calls succeed, but whose answers are wrong. */
import type { Page } from "../../src/server/archive/archive.ts";
import type { Counter } from "./collections.ts";
import type { Random } from "./random.ts";

const OF_READS = ["short list", "invented name", "wrong content"] as const;
const KINDS = [...OF_READS, "dropped upload", "damaged upload", "empty answer"] as const;
const FOLDERS = [/^$/, /^\.archive$/, /\/base$/, /\/log$/, /\/seals$/];
export type LieKind = (typeof KINDS)[number];

/**
 * One kind of wrong answer. Only the lists of one kind of folder are wrong, because nobody can notice that the last objects are
 * missing together with their seals. With "empty answer", every call succeeds, and does and says nothing.
 */
export class Lie {
  readonly kind: LieKind;
  /** The number of wrong answers so far. */
  told = 0;
  readonly #folder: RegExp;
  readonly #share: number;
  readonly #random: Random;
  readonly #counts: Counter;

  constructor(random: Random, counts: Counter, kind = random.pick(KINDS)) {
    this.kind = kind;
    this.#folder = random.pick(FOLDERS);
    this.#share = kind === "empty answer" ? 1 : random.pick([0.1, 0.4, 1]);
    this.#random = random;
    this.#counts = counts;
  }

  static toReader(random: Random, counts: Counter): Lie {
    return new Lie(random, counts, random.pick(OF_READS));
  }

  toString(): string {
    return `${this.kind} (${this.#folder}, ${this.#share})`;
  }

  listed(folder: string, after: string, page: Page): Page {
    const { names } = page;
    if (this.#tells("empty answer")) return { names: [], isLast: true };
    if (!this.#folder.test(folder) || names.length === 0) return page;
    if (this.#tells("short list")) return { names: names.slice(0, this.#random.below(names.length)), isLast: true };
    if (!this.#tells("invented name")) return page;
    const model = this.#random.pick(names);
    const at = this.#random.below(model.length);
    const name = `${model.slice(0, at)}${this.#random.below(10)}${model.slice(at + 1)}`;
    const fits = name > after && (page.isLast || name < (names.at(-1) as string));
    return fits ? { ...page, names: [...new Set([...names, name])].sort() } : page;
  }

  /** Undefined stands for a missing object. */
  read(path: string, objects: ReadonlyMap<string, Buffer>): Buffer | undefined {
    const bytes = objects.get(path);
    if (this.#tells("empty answer")) return Buffer.alloc(0);
    if (bytes === undefined || !this.#tells("wrong content")) return bytes;
    const others = [...objects].filter(([other]) => other.slice(-6) === path.slice(-6));
    return this.#random.chance(0.3)
      ? undefined
      : this.#random.pick([this.#damaged(bytes), this.#random.pick(others)[1]]);
  }

  /** Returns what the store keeps of an upload. */
  kept(bytes: Buffer): Buffer | undefined {
    if (this.#tells("empty answer") || this.#tells("dropped upload")) return undefined;
    return bytes.length > 0 && this.#tells("damaged upload") ? this.#damaged(bytes) : bytes;
  }

  #damaged(bytes: Buffer): Buffer {
    const at = this.#random.below(bytes.length);
    if (this.#random.chance(0.5)) return bytes.subarray(0, at);
    return Buffer.from(bytes).fill(bytes.readUInt8(at) ^ 1, at, at + 1);
  }

  #tells(kind: LieKind): boolean {
    if (kind !== this.kind || !this.#random.chance(this.#share)) return false;
    this.told++;
    this.#counts.add(`archive: ${kind}`);
    return true;
  }
}
