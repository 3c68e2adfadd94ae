import { decode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../connect/connection.ts";
import { afterPrefix } from "../../../connect/key-range.ts";
import { RequestError } from "../../../connect/request-error.ts";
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
    const lines = new Map<string, LeasedKey[]>();
    for (const each of this.#leased.keys.values()) if (each.place !== undefined) append(lines, each.place.name, each);
    const matching = [...lines].filter(([, keys]) => keys.some(({ key }) => key.includes(text)));
    matching.sort(([a], [b]) => (a < b ? -1 : 1));
    return await pageOf(matching, offset, async ([name, keys], most) => {
      keys.sort((a, b) => revisionOf(a) - revisionOf(b));
      const places = [];
      for (const each of keys.slice(0, most)) {
        places.push({ ...(await this.#shown(each)), lease: await this.#time(each.lease), revision: revisionOf(each) });
      }
      const blocker = await this.#blocker(name, keys[0] as LeasedKey);
      return { name: keyExcerpt(name), places, placeCount: keys.length, blocker };
    });
  }

  /** In the order of their first keys. Leases without keys are at the end. */
  async leases({ text, offset }: ListRequest): Promise<Listing<LeaseRow>> {
    const ids = await this.#leased.leaseIds();
    const leases = new Map<bigint, LeasedKey[]>();
    const sorted = [...this.#leased.keys.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    for (const each of sorted) append(leases, each.lease, each);
    const keyless = BigInt64Array.from(ids.filter((id) => !leases.has(id))).sort();
    const matches = ({ key }: LeasedKey): boolean => key.includes(text);
    const mayBeId = /^-?[0-9a-f]*$/.test(text);
    const matching = [...leases.keys(), ...keyless].filter(
      (id) => text === "" || leases.get(id)?.some(matches) || (mayBeId && idText(id).includes(text)),
    );
    return await pageOf(matching, offset, async (id, most) => {
      const all = leases.get(id) ?? [];
      const keys = [];
      for (const each of [...all.filter(matches), ...all.filter((other) => !matches(other))].slice(0, most)) {
        keys.push(await this.#shown(each));
      }
      return { lease: await this.#time(id), keys, keyCount: all.length };
    });
  }

  async #time(ID: bigint): Promise<LeaseTime> {
    const { TTL, grantedTTL } = await this.#connection.call(rpcs.LeaseLeaseTimeToLive, { ID }, this.#options);
    return { id: idText(ID), remainingSeconds: TTL, grantedSeconds: grantedTTL };
  }

  async #shown(leased: LeasedKey): Promise<ShownKey> {
    const { key } = leased;
    if (leased.value === undefined) {
      const [pair] = (await this.#connection.call(rpcs.KVRange, { key }, this.#options)).kvs;
      leased.value = valueExcerpt(pair === undefined ? new Uint8Array() : decode(KeyValue, pair).value);
    }
    return { key: keyExcerpt(key), value: leased.value };
  }

  /** Asks as the clients do that wait in the line. */
  async #blocker(name: string, first: LeasedKey): Promise<Excerpt | undefined> {
    if (first.isOldest) return undefined;
    const key = `${name}/`;
    const request = {
      key,
      rangeEnd: afterPrefix(key),
      maxCreateRevision: revisionOf(first) - 1,
      limit: 1,
      keysOnly: true,
    };
    try {
      const [older] = (await this.#connection.call(rpcs.KVRange, request, this.#options)).kvs;
      first.isOldest = older === undefined;
      return older && keyExcerpt(decode(KeyValue, older).key);
    } catch (error) {
      // The page says that it knows only the keys that its user may read.
      if (error instanceof RequestError && error.reason === "permissionDenied") return undefined;
      throw error;
    }
  }
}

/** The rows are read at the same time, and the keys of a row one by one, so that few large values are in memory. */
async function pageOf<Item, Row>(
  items: readonly Item[],
  wanted: number,
  rowOf: (item: Item, mostKeys: number) => Promise<Row>,
): Promise<Listing<Row>> {
  const total = items.length;
  const offset = wanted < total ? wanted : Math.max(0, Math.ceil(total / PAGE_ROWS) - 1) * PAGE_ROWS;
  const shown = items.slice(offset, offset + PAGE_ROWS);
  const rows = await Promise.all(shown.map((item) => rowOf(item, total === 1 ? KEYS_OF_ONE : FEW_KEYS)));
  return { rows, offset, pageSize: PAGE_ROWS, total };
}

function append<Name>(groups: Map<Name, LeasedKey[]>, name: Name, key: LeasedKey): void {
  const group = groups.get(name);
  if (group === undefined) groups.set(name, [key]);
  else group.push(key);
}

function revisionOf({ place }: LeasedKey): number {
  return place?.revision ?? 0;
}

/** As `lease list` prints it. */
function idText(id: bigint): string {
  return id < 0n ? id.toString(16) : id.toString(16).padStart(16, "0");
}
