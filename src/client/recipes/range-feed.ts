/** Reads a range from one member, and then gets its changes over the same connection. */
import { WatchCreateRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { onAbort, pause } from "../../platform/abortable.ts";
import { type Change, changeOf, checkedResponse } from "../change.ts";
import type { Connection } from "../connection.ts";
import type { Endpoint } from "../endpoint.ts";
import type { KeyContext } from "../key-context.ts";
import type { WireRange } from "../key-range.ts";
import { Pages } from "../pages.ts";
import { type Pair, pairOf } from "../pair.ts";
import { HistoryChangedError, RequestError } from "../request-error.ts";
import { PROBE_MS } from "./retries.ts";

export interface FeedReader<Value> {
  readonly range: WireRange;
  readonly pageSize: number | undefined;
  loaded(pairs: readonly Pair<Value>[], revision: number): Promise<void>;
  /** Gets whole revisions. */
  changed(changes: readonly Change<Value>[]): void;
}

/**
 * Runs until the connection fails or the signal is aborted, and then rejects. It never resumes on another connection, because no
 * check reveals every restore, and changes of one timeline must not be applied to the keys of another.
 */
export async function feedRange<Value>(
  context: KeyContext<Value>,
  reader: FeedReader<Value>,
  signal: AbortSignal,
): Promise<never> {
  const { connection } = context;
  const { range, pageSize } = reader;
  const pairs: Pair<Value>[] = [];
  let revision = 0;
  const load = async (endpoint: Endpoint): Promise<void> => {
    const options = { signal, keysOnly: false, ...(pageSize !== undefined && { pageSize }) };
    const pages = new Pages(memberAt(connection, endpoint, endpoint.isOnly), range, options);
    for await (const pair of pages.items((encoded) => pairOf(encoded, context))) pairs.push(pair);
    revision = pages.revision;
  };
  const stream = await connection.openChecked(rpcs.WatchWatch, load, signal);
  const responses = stream.call[Symbol.asyncIterator]();
  const ended = new AbortController();
  const receive = async () => {
    try {
      const { done, value } = await responses.next();
      ended.signal.throwIfAborted();
      if (done === true) throw new RequestError("Unavailable", "the member ended the watch");
      return checkedResponse(value);
    } catch (thrown) {
      throw await connection.streamFailed(ended.signal.reason ?? thrown, signal.aborted ? undefined : stream, signal);
    }
  };

  onAbort(ended.signal, () => stream.call.cancel());
  const removeListener = onAbort(signal, () => ended.abort(signal.reason));
  try {
    const request = WatchCreateRequest.create({ ...range, startRevision: revision + 1 });
    stream.call.write({ requestUnion: { kind: "createRequest", value: request } });
    probe(memberAt(connection, stream.endpoint, false), range.key, revision, ended.signal).catch((error) =>
      ended.abort(error),
    );
    await receive();
    // The emptied list does not keep values in memory that change later.
    await reader.loaded(pairs.splice(0), revision);
    for (;;) {
      const { events } = await receive();
      reader.changed(events.map((event) => changeOf(event, context)));
    }
  } finally {
    removeListener();
    ended.abort();
  }
}

/** Rejects with a ValueError if the codec cannot read the value of this key. */
export async function checkValue<Value>(context: KeyContext<Value>, key: string, signal: AbortSignal): Promise<void> {
  const { kvs } = await context.connection.call(rpcs.KVRange, context.prefix.range(key), {
    signal,
    isRepeatable: true,
  });
  for (const encoded of kvs) pairOf(encoded, context);
}

function memberAt(connection: Connection, endpoint: Endpoint, waitsForLeader: boolean): Pick<Connection, "call"> {
  return {
    call: (rpc, request, options) =>
      connection.callAt(endpoint, rpc, request, {
        signal: options?.signal,
        needsNoLeader: false,
        waitsForLeader,
      }),
  };
}

async function probe(
  member: Pick<Connection, "call">,
  key: string,
  loadedAt: number,
  signal: AbortSignal,
): Promise<never> {
  for (let reached = loadedAt; ; ) {
    await pause(PROBE_MS, signal);
    const { header } = await member.call(rpcs.KVRange, { key, countOnly: true }, { signal });
    const revision = header?.revision ?? 0;
    // A proxy keeps the connection open while the cluster behind it is replaced.
    if (revision < reached) throw new HistoryChangedError("the cluster has gone back to an earlier revision");
    reached = revision;
  }
}
