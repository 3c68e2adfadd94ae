import { decode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { type PageOptions, Pages } from "../../../client/pages.ts";

/** Reads a range at one revision, without values. etcd 3.7 also leaves out the leases. No page is empty. */
export async function* namePages(
  connection: Connection,
  range: WireRange,
  options: PageOptions & { readonly pageSize: number },
): AsyncGenerator<readonly KeyValue[]> {
  const page: KeyValue[] = [];
  const pages = new Pages(connection, range, { ...options, keysOnly: true });
  for await (const pair of pages.items((row) => decode(KeyValue, row))) {
    if (page.push(pair) === options.pageSize) yield page.splice(0);
  }
  if (page.length > 0) yield page;
}

/** The range from the first to the last pair. There must be at least one. */
export const spanOf = (pairs: readonly KeyValue[]): WireRange => ({
  key: (pairs[0] as KeyValue).key,
  rangeEnd: `${(pairs.at(-1) as KeyValue).key}\0`,
});
