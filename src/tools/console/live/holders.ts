import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { RequestError } from "../../../client/request-error.ts";
import { prefixRange } from "../../cli/key-space/readable.ts";
import { readPair } from "../../cli/keys/revisions.ts";
import { type Excerpt, keyExcerpt, valueExcerpt } from "./excerpt.ts";
import type { LeasedKey, LeasedKeys } from "./leased-keys.ts";

export interface LeaseTime {
  /** In hexadecimal. */
  readonly id: string;
  /** Negative if the lease has ended. */
  readonly remainingSeconds: number;
  readonly grantedSeconds: number;
}

export interface ShownKey {
  readonly key: Excerpt;
  readonly value: Excerpt;
}

export interface LeaseRow {
  readonly lease: LeaseTime;
  /** The first few. */
  readonly keys: readonly ShownKey[];
  readonly keyCount: number;
}

/** A lock or an election. */
export interface LineRow {
  readonly name: Excerpt;
  /** The first few, in the order in which they have their turn. */
  readonly places: readonly (ShownKey & { readonly lease: LeaseTime; readonly revision: number })[];
  readonly placeCount: number;
  /** An older key under the same name, such as that of the lock NAME/other. The first in line waits for it. */
  readonly blocker: Excerpt | undefined;
}

export interface Listing<Row> {
  readonly rows: readonly Row[];
  /** Of the first row. Lower than the requested one if that is past the end. */
  readonly offset: number;
  readonly pageSize: number;
  /** The rows of all pages. */
  readonly total: number;
}

export interface ListRequest {
  /** Bytes that a key or the id of a lease contains. */
  readonly text: string;
  readonly offset: number;
}

const PAGE_ROWS = 20;
/** Of one lease or line. A filter that leaves one row shows more. */
const FEW_KEYS = 4;
const KEYS_OF_ONE = 50;

/** Makes pages of locks and leases. Only the rows of a page cause requests. */
export class Holders {
  readonly #connection: Connection;
  readonly #leased: LeasedKeys;
  readonly #options: { readonly signal: AbortSignal; readonly isRepeatable: true };

  constructor(connection: Connection, leased: LeasedKeys, signal: AbortSignal) {
    this.#connection = connection;
    this.#leased = leased;
    this.#options = { signal, isRepeatable: true };
  }

  /** In the order of their names. */
  async lines({ text, offset }: ListRequest): Promise<Listing<LineRow>> {
    const names = new Set<string>();
    for (const { key, place } of this.#leased.keys.values()) if (place && key.includes(text)) names.add(place.name);
    const lineOf = ({ place }: LeasedKey): string | undefined => place?.name;
    return await this.#page([...names].sort(), offset, lineOf, async (name, keys, most) => {
      keys.sort((a, b) => revisionOf(a) - revisionOf(b));
      const places = [];
      for (const each of keys.slice(0, most)) {
        places.push({ ...(await this.#shown(each)), lease: await this.#time(each.lease), revision: revisionOf(each) });
      }
      const blocker = await this.#blocker(name, keys[0] as LeasedKey);
      return { name: keyExcerpt(name), places, placeCount: keys.length, blocker };
    });
  }

  /** In the order of their first keys that match. Leases without keys are at the end. */
  async leases({ text, offset }: ListRequest): Promise<Listing<LeaseRow>> {
    const listed = await this.#leased.leaseIds();
    const mayBeId = /^-?[0-9a-f]*$/.test(text);
    const hasId = (id: bigint): boolean => text === "" || (mayBeId && idText(id).includes(text));
    const leaseOf = ({ lease }: LeasedKey): bigint => lease;
    const hasKey = ({ key }: LeasedKey): boolean => key.includes(text);
    const found = [...this.#leased.keys.values()].filter((each) => hasKey(each) || hasId(each.lease));
    const ids = new Set(found.sort(byKey).map(leaseOf));
    const others = BigInt64Array.from(listed.filter((id) => !ids.has(id) && hasId(id))).sort();
    return await this.#page([...ids, ...others], offset, leaseOf, async (id, all, most) => {
      all.sort((a, b) => Number(hasKey(b)) - Number(hasKey(a)) || byKey(a, b));
      const keys = [];
      for (const each of all.slice(0, most)) keys.push(await this.#shown(each));
      return { lease: await this.#time(id), keys, keyCount: all.length };
    });
  }

  /** The rows are read at the same time, and the keys of a row one by one, so that few large values are in memory. */
  async #page<Name, Row>(
    names: readonly Name[],
    wanted: number,
    nameOf: (key: LeasedKey) => Name | undefined,
    rowOf: (name: Name, keys: LeasedKey[], mostKeys: number) => Promise<Row>,
  ): Promise<Listing<Row>> {
    const total = names.length;
    const offset = wanted < total ? wanted : Math.max(0, Math.ceil(total / PAGE_ROWS) - 1) * PAGE_ROWS;
    const groups = new Map(names.slice(offset, offset + PAGE_ROWS).map((name): [Name, LeasedKey[]] => [name, []]));
    for (const each of this.#leased.keys.values()) groups.get(nameOf(each) as Name)?.push(each);
    const most = total === 1 ? KEYS_OF_ONE : FEW_KEYS;
    const rows = await Promise.all([...groups].map(([name, keys]) => rowOf(name, keys, most)));
    return { rows, offset, pageSize: PAGE_ROWS, total };
  }

  async #time(ID: bigint): Promise<LeaseTime> {
    const { TTL, grantedTTL } = await this.#connection.call(rpcs.LeaseLeaseTimeToLive, { ID }, this.#options);
    return { id: idText(ID), remainingSeconds: TTL, grantedSeconds: grantedTTL };
  }

  async #shown(leased: LeasedKey): Promise<ShownKey> {
    const { key } = leased;
    if (leased.value === undefined) {
      const { pair } = await readPair(this.#connection, { key }, this.#options.signal);
      leased.value = valueExcerpt(pair?.value ?? new Uint8Array());
    }
    return { key: keyExcerpt(key), value: leased.value };
  }

  /** Sends the same request as a client that waits for the lock. */
  async #blocker(name: string, first: LeasedKey): Promise<Excerpt | undefined> {
    if (first.isOldest) return undefined;
    const request = { ...prefixRange(`${name}/`), maxCreateRevision: revisionOf(first) - 1, limit: 1, keysOnly: true };
    try {
      const { pair: older } = await readPair(this.#connection, request, this.#options.signal);
      first.isOldest = older === undefined;
      return older && keyExcerpt(older.key);
    } catch (error) {
      // The page says that it knows only the keys that its user may read.
      if (error instanceof RequestError && error.reason === "permissionDenied") return undefined;
      throw error;
    }
  }
}

function byKey(a: LeasedKey, b: LeasedKey): number {
  return a.key < b.key ? -1 : 1;
}

function revisionOf({ place }: LeasedKey): number {
  return place?.revision ?? 0;
}

/** As `lease list` prints it. */
function idText(id: bigint): string {
  return id < 0n ? id.toString(16) : id.toString(16).padStart(16, "0");
}
