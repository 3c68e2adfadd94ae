import type { KeyIndex } from "./key-index.ts";
import { KeyTree } from "./key-tree.ts";
import { MAX_KEYS } from "./leaf-block.ts";

/** Leaves room for later keys, so that the first of them do not split every leaf. */
const LEAF_KEYS = (3 * MAX_KEYS) / 4;
/** A longer key does not wait, because its string is a second copy. */
const LONG_KEY_BYTES = 32 << 10;

/** Fills a new tree. Ascending keys wait until they make a whole leaf, because each single insert may rebuild its leaf. */
export class TreeFiller {
  readonly #tree = new KeyTree();
  #keys: string[] = [];
  #indexes: KeyIndex[] = [];
  #highestKey = "";

  /** Like KeyTree.update. */
  update(key: string, update: (before: KeyIndex | undefined) => KeyIndex): void {
    const last = this.#keys.length - 1;
    if (key > this.#highestKey) {
      if (this.#keys.length === LEAF_KEYS || (this.#keys.at(-1)?.length ?? 0) > LONG_KEY_BYTES) this.#flush();
      this.#highestKey = key;
      this.#keys.push(key);
      this.#indexes.push(update(undefined));
    } else if (last >= 0 && key === this.#highestKey) this.#indexes[last] = update(this.#indexes[last]);
    else this.tree.update(key, update);
  }

  /** Has all keys so far. */
  get tree(): KeyTree {
    if (this.#keys.length > 0) this.#flush();
    return this.#tree;
  }

  #flush(): void {
    this.#tree.append(this.#keys, this.#indexes);
    this.#keys = [];
    this.#indexes = [];
  }
}
