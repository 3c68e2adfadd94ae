import { decode } from "../../../../proto/codec.ts";
import { WatchCreateRequest, type WatchRequest, type WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection, OpenStream } from "../../../client/connection.ts";
import { Continuity } from "../../../client/continuity/continuity.ts";
import type { Endpoint } from "../../../client/endpoint.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { errorOfStatusText, RequestError, requestErrorOf } from "../../../client/request-error.ts";
import type { WatchPosition } from "../../../client/watch.ts";
import { LONGEST_TIMER_MS, onAbort } from "../../../platform/abortable.ts";

/** `position` is the one after the step. The value of `pair` is a view of the whole response. */
export type Step = { readonly position: WatchPosition } & (
  | { readonly kind: "change"; readonly isDelete: boolean; readonly pair: KeyValue }
  /** Follows the changes of each response. */
  | { readonly kind: "response"; readonly term: number }
  | { readonly kind: "connected"; readonly memberId: bigint; readonly address: string }
  | { readonly kind: "broken"; readonly error: RequestError; readonly wasOpen: boolean }
  /** The revisions from `from` to `position.revision` are no longer in the history. */
  | { readonly kind: "compacted"; readonly from: number }
);

/** Without a request for progress, the position of a quiet range would fall behind compactions, and miss a new term. */
const PROGRESS_MS = 1_000;

interface Timing {
  readonly progressMs?: number;
  /** A stream without a response for this long counts as broken. */
  readonly silenceMs?: number;
}

/**
 * Returns each change of a range once, also if members fail, until the signal is aborted. Unlike the library's watch, it
 * reports broken streams and continues after a compaction. By default it asks for fragments: without them, etcd sends the
 * history in responses of 1,000 revisions, which take a gigabyte if the values are large.
 */
export async function* follow(
  connection: Connection,
  range: WireRange & Partial<Pick<WatchCreateRequest, "filters" | "fragment">>,
  after: WatchPosition,
  signal: AbortSignal,
  { progressMs = PROGRESS_MS, silenceMs = LONGEST_TIMER_MS }: Timing = {},
): AsyncGenerator<Step, void, undefined> {
  let position = after;
  const continuity = new Continuity(connection, range, after.revision, signal);
  let wasBroken = false;
  for (let attempt = 0; ; attempt++) {
    let stream: OpenStream<WatchRequest, WatchResponse> | undefined;
    const cancel = (): void => stream?.call.cancel();
    const forget = onAbort(signal, cancel);
    const silence = setTimeout(cancel, silenceMs);
    let progress: NodeJS.Timeout | undefined;
    let wasConnected = false;
    const check = async (endpoint: Endpoint): Promise<void> => {
      wasConnected = true;
      if (wasBroken) await continuity.verify(endpoint, position.revision + 1);
    };
    try {
      stream = await connection.openChecked(rpcs.WatchWatch, check, signal);
      signal.throwIfAborted();
      silence.refresh();
      const { call } = stream;
      const request = WatchCreateRequest.create({ fragment: true, ...range, startRevision: position.revision + 1 });
      call.write({ requestUnion: { kind: "createRequest", value: request } });
      progress = setInterval(() => call.write({ requestUnion: { kind: "progressRequest", value: {} } }), progressMs);
      for await (const step of stepsOf(stream, position, continuity)) {
        if (step.kind === "response") {
          attempt = 0;
          silence.refresh();
        }
        position = step.position;
        yield step;
      }
    } catch (error) {
      signal.throwIfAborted();
      await connection.recover(error, stream, attempt, signal);
      wasBroken = true;
      yield { kind: "broken", error: requestErrorOf(error), wasOpen: wasConnected, position };
    } finally {
      clearInterval(progress);
      clearTimeout(silence);
      forget();
      cancel();
    }
  }
}

/** Ends after a compaction has canceled the watch. Rejects if the stream ends in another way. */
async function* stepsOf(
  { call, endpoint }: OpenStream<WatchRequest, WatchResponse>,
  after: WatchPosition,
  continuity: Continuity,
): AsyncGenerator<Step, void, undefined> {
  let position = after;
  /** The member sends the first revision from its start. The caller already has this number of its changes. */
  let repeated = after.changes;
  for await (const response of call) {
    continuity.accept(response);
    const { header, events, created, canceled, cancelReason, compactRevision, fragment } = response;
    if (compactRevision > 0) {
      yield { kind: "compacted", from: position.revision + 1, position: { revision: compactRevision - 1, changes: 0 } };
      return;
    }
    if (canceled) throw errorOfStatusText(cancelReason);
    const newest = header?.revision ?? 0;
    if (created) yield { kind: "connected", memberId: header?.memberId ?? 0n, address: endpoint.address, position };
    else if (events.length === 0 && newest > position.revision) position = { revision: newest, changes: 0 };
    const changes = events.map((encoded) => {
      const { type, kv } = decode(Event, encoded);
      return { isDelete: type === EventEventType.DELETE, pair: decode(KeyValue, kv) };
    });
    for (const [at, { isDelete, pair }] of changes.entries()) {
      const revision = pair.modRevision;
      if (revision === after.revision + 1 && repeated-- > 0) continue;
      const next = changes[at + 1];
      const endsRevision = next === undefined ? !fragment : next.pair.modRevision !== revision;
      const before = revision === position.revision + 1 ? position.changes : 0;
      position = endsRevision ? { revision, changes: 0 } : { revision: revision - 1, changes: before + 1 };
      yield { kind: "change", isDelete, pair, position };
    }
    yield { kind: "response", term: header?.raftTerm ?? 0, position };
  }
  throw new RequestError("Unavailable", "the member ended the watch");
}
