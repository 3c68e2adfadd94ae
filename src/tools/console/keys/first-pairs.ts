/** The first keys of a prefix, with the beginnings of their values. */
import { decode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { type Excerpt, valueExcerpt } from "../live/excerpt.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { KeyIndex } from "./key-index.ts";
import type { Listing } from "./listing.ts";

const MOST_PAIRS = 20;
/** A member sends only whole values, and the page repeats its request. No further value is read after this many bytes. */
const MOST_BYTES = 500_000;

export interface ListedPair {
  readonly key: string;
  /** Missing if the value was not read. */
  readonly value?: Excerpt;
}

export interface FirstPairs {
  readonly pairs: readonly ListedPair[];
  /** The prefix is known to have no other keys. */
  readonly isAll: boolean;
}

/** The names come from the index, because a request for a range makes the member count all of its keys. */
export async function firstPairs(cluster: OpenCluster, prefix: string, signal: AbortSignal): Promise<FirstPairs> {
  const { listings, state } = await cluster.kept(KeyIndex).firstKeys(prefix, signal);
  const { entries, count } = listings[0] as Listing;
  const first = entries.slice(0, MOST_PAIRS);
  const pairs: ListedPair[] = [];
  let bytes = 0;
  for (const { key } of first) {
    if (bytes >= MOST_BYTES) {
      pairs.push({ key });
      continue;
    }
    const [row] = (await cluster.connection.call(rpcs.KVRange, { key }, { signal, isRepeatable: true })).kvs;
    if (row === undefined) continue;
    bytes += row.length;
    pairs.push({ key, value: valueExcerpt(decode(KeyValue, row).value) });
  }
  return { pairs, isAll: state === "complete" && count === first.length };
}
