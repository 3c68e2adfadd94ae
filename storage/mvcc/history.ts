import { assert } from "../../raft/assert.ts";
import type { Backend } from "../backend.ts";
import { revisionKey, tombstoneKey } from "../schema.ts";
import type { KeyEvent } from "./mvcc.ts";
import { DeleteEvent, missingRow, storedKey } from "./stored-pair.ts";

/**
 * Reads events from stored rows. The sub-revisions of a revision have no gaps, so the rows are read as (main, 0),
 * (main, 1), and so on. Only at the compact revision there may be gaps, where a change put a key and deleted it again.
 */

/**
 * Revisions between `after` and `before` that never existed. Only `etcdutl snapshot restore --bump-revision` creates
 * such a gap, of about a billion revisions. `history` skips it.
 */
export interface Gap {
  readonly after: number;
  readonly before: number;
}

/**
 * The number of changes in each of the latest revisions. For older ones, it only remembers whether there was a single
 * change, which needs one bit. If the number is unknown, the end of a revision is found by two lookups that find no row.
 */
export class RecentChanges {
  static readonly #SLOTS = 16_384;
  static readonly #PAGE_REVISIONS = 65_536;
  /** 2 MiB for the latest 16 million revisions. */
  static readonly #MAX_PAGES = 256;
  readonly #mains = new Float64Array(RecentChanges.#SLOTS);
  readonly #counts = new Uint32Array(RecentChanges.#SLOTS);
  /** The bits of the revisions with a single change, by the number of their page. The oldest page is first. */
  readonly #single = new Map<number, Uint32Array>();
  #newestPage = -1;
  #newestBits = new Uint32Array(0);

  set(main: number, count: number): void {
    const slot = main % RecentChanges.#SLOTS;
    this.#mains[slot] = main;
    this.#counts[slot] = count;
    const page = Math.floor(main / RecentChanges.#PAGE_REVISIONS);
    if (page !== this.#newestPage) this.#addPage(page);
    const bit = main % RecentChanges.#PAGE_REVISIONS;
    const word = this.#newestBits[bit >>> 5] as number;
    this.#newestBits[bit >>> 5] = count === 1 ? word | (1 << (bit & 31)) : word & ~(1 << (bit & 31));
  }

  #addPage(page: number): void {
    this.#newestPage = page;
    this.#newestBits = new Uint32Array(RecentChanges.#PAGE_REVISIONS / 32);
    this.#single.set(page, this.#newestBits);
    if (this.#single.size <= RecentChanges.#MAX_PAGES) return;
    for (const oldest of this.#single.keys()) {
      this.#single.delete(oldest);
      break;
    }
  }

  get(main: number): number | undefined {
    const slot = main % RecentChanges.#SLOTS;
    if (this.#mains[slot] === main) return this.#counts[slot];
    const bits = this.#single.get(Math.floor(main / RecentChanges.#PAGE_REVISIONS));
    const bit = main % RecentChanges.#PAGE_REVISIONS;
    return bits !== undefined && ((bits[bit >>> 5] as number) & (1 << (bit & 31))) !== 0 ? 1 : undefined;
  }
}

/**
 * Appends the events of one revision and returns their size. `count` is the number of changes in the revision, if
 * known. Sub-revisions up to `holesThrough` may have been compacted.
 */
export function readRevision(
  backend: Backend,
  main: number,
  count: number | undefined,
  holesThrough: number,
  events: KeyEvent[],
): number {
  let bytes = 0;
  for (let sub = 0; count === undefined || sub < count; sub++) {
    const event = readEvent(backend, main, sub);
    if (event !== undefined) {
      bytes += event.kv.length;
      // A row without a key is not a change. `etcdutl snapshot restore --bump-revision` writes such a row.
      if (event.key !== "") events.push(event);
    } else if (sub > holesThrough) {
      assert(count === undefined, `the stored rows of revision ${main} end before its ${count} changes`);
      break;
    }
  }
  return bytes;
}

/** Returns the event of a put whose key and revision are known from the index. */
export function readPut(backend: Backend, key: string, main: number, sub: number): KeyEvent {
  const revision = { main, sub };
  const kv = backend.get("key", revisionKey(main, sub)) ?? missingRow({ key, mod: revision });
  return { type: "put", key, revision, kv };
}

function readEvent(backend: Backend, main: number, sub: number): KeyEvent | undefined {
  const revision = { main, sub };
  const kv = backend.get("key", revisionKey(main, sub));
  if (kv !== undefined) return { type: "put", key: storedKey(kv), revision, kv };
  const row = backend.get("key", tombstoneKey(main, sub));
  if (row === undefined) return undefined;
  return new DeleteEvent(storedKey(row), main, sub);
}
