import { type ResponseHeader, type WatchRequest, WatchResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { unreachable } from "../../../raft/assert.ts";
import { ApiError, Code, errors } from "../../api/errors.ts";
import { SMALL_RESPONSE_BYTES } from "../../api/response-budget.ts";
import type { AnyHandler, RequestReceiver } from "../../api/rpc.ts";
import type { Timer } from "../../platform/env.ts";
import type { Server } from "../member/server.ts";
import type { ServiceOptions } from "./options.ts";
import { type StreamCall, stoppableStream } from "./streams/stream-call.ts";
import { watchPermission } from "./watches/watch-permission.ts";
import { WatchSender } from "./watches/watch-sender.ts";

/** The bytes of responses that are sent before `writable` is checked again. */
const BATCH_BYTES = 256 << 10;
const MIN_PROGRESS_NOTIFY_MS = 100;

export function watchService(server: Server, options: ServiceOptions): AnyHandler[] {
  const notifier = createNotifier(server, options);
  const sender = new WatchSender(options.env.scheduler.lanes.events);
  return [
    stoppableStream(rpcs.WatchWatch, options.stopping, (call) => {
      notifier.add();
      return openWatch(server, call, options, sender, notifier.remove);
    }),
  ];
}

/**
 * Serves one watch call. Passes requests to the hub at once, and takes responses from it while the stream is writable.
 */
function openWatch(
  server: Server,
  { context, responses, end }: StreamCall<WatchResponse>,
  { accounting }: ServiceOptions,
  sender: WatchSender,
  onClosed: () => void,
): RequestReceiver<WatchRequest> {
  let isOver = false;
  const wake = (): void => sender.add(pump);
  let isWaiting = false;
  const hasRoom = (bytes: number, isTight: boolean): boolean => {
    if (bytes <= SMALL_RESPONSE_BYTES || context.budget === undefined) return true;
    if (isWaiting || (isTight && !responses.writable)) return false;
    if (context.budget.claim(bytes)) return true;
    waitForRoom(bytes);
    return false;
  };
  const waitForRoom = (bytes: number): void => {
    if (isWaiting) return;
    isWaiting = true;
    void context.budget?.whenFree(bytes, context.signal).then(() => {
      isWaiting = false;
      wake();
    });
  };
  const watch = server.watch.openStream(wake, watchPermission(server, context), hasRoom);
  const count = accounting?.watching(context, watch.watchers);
  const pump = (): number => {
    let sent = 0;
    let header: ResponseHeader | undefined;
    if (watch.failure !== undefined) end(new ApiError(Code.Unavailable, watch.failure));
    while (!isOver && responses.writable) {
      if (watch.hasQueued && context.budget?.isCrowded?.()) {
        waitForRoom(SMALL_RESPONSE_BYTES);
        break;
      }
      const batch = watch.take(BATCH_BYTES);
      if (batch.length === 0) break;
      sent += batch.length;
      for (const response of batch) {
        const revision = response.header?.revision ?? 0;
        if (header?.revision !== revision) header = server.header(revision);
        setHeader(response, header);
        count?.(response);
        const { part, events } = response;
        responses.send(part?.isFirst === false ? WatchResponse.create({ events }) : response, part?.restBytes);
      }
    }
    return sent;
  };

  return {
    request({ requestUnion }) {
      if (requestUnion === undefined) return;
      switch (requestUnion.kind) {
        case "createRequest":
          watch.create(requestUnion.value);
          break;
        case "cancelRequest":
          watch.cancel(requestUnion.value.watchId);
          break;
        case "progressRequest":
          watch.requestProgress();
          break;
        default:
          unreachable(requestUnion);
      }
      if (!watch.hasTooManyReplies) return;
      // Many requests can arrive in one turn. The replies are sent first, so that a client that reads does not fail.
      pump();
      if (watch.hasTooManyReplies) end(errors.tooManyRequests);
    },
    // The watches continue (W-14).
    halfClosed: () => undefined,
    drained: pump,
    ending() {
      // The revisions of a member that has withdrawn may mean something else to the others.
      if (server.withdrawn.aborted) return;
      watch.prepareResumption();
      pump();
    },
    closed() {
      isOver = true;
      watch.close();
      sender.remove(pump);
      onClosed();
    },
  };
}

/** Changes the response itself, which belongs to this stream. A copy for each event and watcher would cost too much. */
function setHeader(
  response: { -readonly [Name in keyof WatchResponse]: WatchResponse[Name] },
  header: ResponseHeader,
): void {
  response.header = header;
}

/** Requests progress notifications periodically while there are open streams (W-12). */
function createNotifier(server: Server, options: ServiceOptions): { add: () => void; remove: () => void } {
  const { env } = options;
  const intervalMs = Math.max(MIN_PROGRESS_NOTIFY_MS, options.progressNotifyMs);
  let streams = 0;
  let timer: Timer | undefined;
  const schedule = (): void => {
    timer = env.setTimer(
      () => {
        server.watch.notifyProgress();
        schedule();
      },
      intervalMs + env.random(Math.ceil(intervalMs / 10) + 1),
    );
  };
  return {
    add() {
      if (streams++ === 0) schedule();
    },
    remove() {
      if (--streams === 0) timer?.cancel();
    },
  };
}
