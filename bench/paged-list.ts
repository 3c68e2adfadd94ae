/** Lists a resource in pages, as API servers do: all pages at the revision of the first. */
import { decode, encode } from "../proto/codec.ts";
import * as pb from "../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../proto/generated/mvccpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { call } from "./call.ts";
import type { Connection } from "./connection.ts";
import { checksumOf, indexOf, problemOfObject, type Resource, type Snapshot } from "./kubernetes-objects.ts";

export const PAGE_KEYS = 500;

export interface List {
  readonly revision: number;
  readonly pages: readonly pb.RangeResponse[];
}

/** Rejects if a request fails. */
export async function listPages(connection: Connection, { prefix, end }: Resource): Promise<List> {
  const pages: pb.RangeResponse[] = [];
  let revision = 0;
  let key = prefix;
  for (;;) {
    const request = pb.RangeRequest.create({ key, rangeEnd: end, limit: PAGE_KEYS, revision });
    const page = decode(pb.RangeResponse, await call(connection, rpcs.KVRange.path, encode(pb.RangeRequest, request)));
    pages.push(page);
    if (revision === 0) revision = page.header?.revision ?? 0;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return { revision, pages };
    key = `${decode(mvccpb.KeyValue, last).key}\0`;
  }
}

export interface CheckedList extends Snapshot {
  /** The revisions of the objects, by their keys. */
  readonly revisions: ReadonlyMap<string, number>;
}

/** Throws if the list is wrong. */
export function checkList(resource: Resource, { revision, pages }: List): CheckedList {
  const fail = (problem: string): never => {
    throw new Error(`the list of ${resource.prefix} at revision ${revision} is wrong: ${problem}`);
  };
  const revisions = new Map<string, number>();
  let checksum = 0;
  let last = "";
  /** Undefined before the first page. */
  let left: number | undefined;
  for (const { kvs, count } of pages) {
    if (left !== undefined && count !== left) fail(`${count} objects follow ${last}, and not ${left}`);
    left = count - kvs.length;
    for (const bytes of kvs) {
      const pair = decode(mvccpb.KeyValue, bytes);
      const { key, modRevision } = pair;
      const problem = problemOfObject(resource, pair);
      if (problem !== undefined) fail(problem);
      if (key <= last) fail(`${key} comes after ${last}`);
      if (modRevision > revision) fail(`${key} has revision ${modRevision}`);
      last = key;
      revisions.set(key, modRevision);
      checksum += checksumOf(indexOf(key), modRevision);
    }
  }
  if (left !== 0) fail(`${left} objects are missing at the end`);
  return { revision, checksum, revisions };
}
