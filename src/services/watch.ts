import type { ResponseHeader, WatchRequest, WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { unreachable } from "../../raft/assert.ts";
import { errors } from "../api/errors.ts";
import { type AnyHandler, type CallContext, type RequestReceiver, type ResponseStream, stream } from "../api/rpc.ts";
import type { Server } from "../member/server.ts";
import type { Env, Timer } from "../platform/env.ts";
import { microtask } from "../platform/microtask.ts";
import { createStreamCalls } from "./stream-call.ts";
import { watchPermission } from "./watch-permission.ts";

export interface WatchServiceOptions {
  readonly env: Env;
  /**
   * Interval of progress notifications (W-12). Up to a tenth is added at random, so that members do not act in step.
   */
  readonly progressNotifyMs: number;
  /** Aborted when the member begins to stop. */
  readonly stopping: AbortSignal;
  /** Unread replies to create and cancel requests that a stream may have. More replies end the stream with an error. */
  readonly maxQueuedReplies?: number;
}

/** The bytes of responses that are sent before `writable` is checked again. */
const TAKE_BYTES = 256 << 10;
const DEFAULT_MAX_QUEUED_REPLIES = 16_384;
const MIN_PROGRESS_NOTIFY_MS = 100;

export function watchService(server: Server, options: WatchServiceOptions): AnyHandler[] {
  const calls = createStreamCalls(options.stopping);
  const notifier = createNotifier(server, options);
  return [
    stream(rpcs.WatchWatch, (responses, context) =>
      calls.open(responses, (end) => {
        notifier.add();
        return openWatch(
          server,
          context,
          responses,
          options.maxQueuedReplies ?? DEFAULT_MAX_QUEUED_REPLIES,
          end,
          notifier.remove,
        );
      }),
    ),
  ];
}

/**
 * Serves one watch call. Passes requests to the hub at once, and takes responses from it while the stream is writable.
 */
function openWatch(
  server: Server,
  context: CallContext,
  responses: ResponseStream<WatchResponse>,
  maxQueuedReplies: number,
  end: (error: Error) => void,
  onClosed: () => void,
): RequestReceiver<WatchRequest> {
  let isScheduled = false;
  let isOver = false;
  // In a microtask, so that the events of all entries that are applied in this turn are sent together.
  const wake = (): void => {
    if (isScheduled) return;
    isScheduled = true;
    microtask(() => {
      isScheduled = false;
      pump();
    });
  };
  const watch = server.watch.openStream(wake, watchPermission(server, context));
  const pump = (): void => {
    let header: ResponseHeader | undefined;
    while (!isOver && responses.writable) {
      const taken = watch.take(TAKE_BYTES);
      if (taken.length === 0) return;
      for (const response of taken) {
        const revision = response.header?.revision ?? 0;
        if (header?.revision !== revision) header = server.header(revision);
        setHeader(response, header);
        responses.send(response);
      }
    }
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
      if (watch.queuedReplies <= maxQueuedReplies) return;
      // Many requests can arrive in one turn. The replies are sent first, so that a client that reads does not fail.
      pump();
      if (watch.queuedReplies > maxQueuedReplies) end(errors.tooManyRequests);
    },
    // The watches continue (W-14).
    halfClosed: () => undefined,
    drained: pump,
    closed() {
      isOver = true;
      watch.close();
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
function createNotifier(server: Server, options: WatchServiceOptions): { add: () => void; remove: () => void } {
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
