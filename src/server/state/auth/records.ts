/** Users and roles as they are kept in memory. They hold no buffers, because a small buffer can keep a large one alive. */
import type * as authpb from "../../../../proto/generated/authpb.ts";
import type { Meter, Sliced } from "../../../platform/scheduling/meter.ts";
import { SortedKeys } from "../sorted-keys.ts";

export interface UserRecord {
  /** The hash, one character for each byte. */
  readonly password: string;
  readonly roles: readonly string[];
  readonly options: authpb.User["options"];
}

export type RoleRecord = readonly authpb.Permission[];

/** The heap of a user or role, of a user's role, and of a permission, without their texts. It includes their caches. */
export const RECORD_HEAP_BYTES = 512;
const GRANT_HEAP_BYTES = 56;
const PERMISSION_HEAP_BYTES = 256;
/** A text is in the record, in the key or a cache, and in the row of the store, which exists twice until a flush. */
const COPIES = 4;

export const textBytes = (text: string): number => COPIES * Buffer.byteLength(text);

export function userBytes({ password, roles }: UserRecord): number {
  return roles.reduce((sum, role) => sum + GRANT_HEAP_BYTES + textBytes(role), textBytes(password));
}

export function roleBytes(permissions: RoleRecord): number {
  return permissions.reduce(
    (sum, { key, rangeEnd }) => sum + PERMISSION_HEAP_BYTES + COPIES * (key.length + rangeEnd.length),
    0,
  );
}

/** Users or roles by their keys in the store, whose order is the order of lists. */
export class Records<Item> {
  /** An estimate that depends only on the content, so it is the same after a restart. */
  heapBytes = 0;
  readonly #items = new Map<string, Item>();
  readonly #keys = new SortedKeys();
  readonly #bytesOf: (item: Item) => number;

  constructor(bytesOf: (item: Item) => number) {
    this.#bytesOf = bytesOf;
  }

  get(key: string): Item | undefined {
    return this.#items.get(key);
  }

  has(key: string): boolean {
    return this.#items.has(key);
  }

  entries(): Iterable<readonly [string, Item]> {
    return this.#items;
  }

  /** The bytes that `set` would add. */
  growth(key: string, item: Item): number {
    const former = this.#items.get(key);
    return this.#bytesOf(item) + (former === undefined ? RECORD_HEAP_BYTES + textBytes(key) : -this.#bytesOf(former));
  }

  set(key: string, item: Item, growth = this.growth(key, item)): void {
    this.heapBytes += growth;
    if (this.#items.size < this.#items.set(key, item).size) this.#keys.add(key);
  }

  /** Returns false if there is no such record. */
  delete(key: string): boolean {
    const item = this.#items.get(key);
    if (item === undefined) return false;
    this.#items.delete(key);
    this.#keys.delete(key);
    this.heapBytes -= this.growth(key, item);
    return true;
  }

  *names(): Iterable<string> {
    for (const key of this.#keys) yield /[\x80-\xff]/.test(key) ? Buffer.from(key, "latin1").toString("utf8") : key;
  }

  *list(meter: Meter): Sliced<string[]> {
    const names: string[] = [];
    for (const name of this.names()) {
      names.push(name);
      meter.visited(name.length >> 6);
      if (meter.isSpent) yield;
    }
    return names;
  }
}
