import { WatchCreateRequest, type WatchRequest, type WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { reachedRevision } from "../../../client/change.ts";
import type { Connection, OpenStream } from "../../../client/connection.ts";
import { Continuity } from "../../../client/continuity/continuity.ts";
import { errorOfStatusText, RequestError } from "../../../client/request-error.ts";
import { onAbort } from "../../../platform/abortable.ts";

interface StreamRequest extends Partial<WatchCreateRequest> {
  /** The revision of the read that the watch follows. `startRevision` proves nothing, because a user may ask for a future revision. */
  readonly reached?: number;
}

/** A watch that continues at another member if its member fails. It fails if the cluster has gone back or was replaced. */
export class WatchStream {
  readonly #connection: Connection;
  readonly #request: Partial<WatchCreateRequest>;
  readonly #reached: number;
  readonly #signal: AbortSignal | undefined;
  #stream: OpenStream<WatchRequest, WatchResponse> | undefined;
  #next: number;
  #wantsProgress = false;

  constructor(connection: Connection, { reached = 0, ...request }: StreamRequest, signal?: AbortSignal) {
    this.#connection = connection;
    this.#signal = signal;
    this.#request = request;
    this.#reached = reached;
    this.#next = request.startRevision ?? 0;
  }

  /** The member answers after it has sent all events up to then. */
  requestProgress(): void {
    if (this.#stream === undefined) this.#wantsProgress = true;
    else this.#stream.call.write({ requestUnion: { kind: "progressRequest", value: {} } });
  }

  /** Ends when the signal is aborted, and after a response that says that the member has canceled the watch. */
  async *responses(): AsyncGenerator<WatchResponse> {
    const continuity = new Continuity(this.#connection, this.#request, this.#reached, this.#signal);
    for (let attempt = 0; ; attempt++) {
      let stream: OpenStream<WatchRequest, WatchResponse> | undefined;
      let removeListener = (): void => undefined;
      try {
        stream = await this.#connection.openChecked(
          rpcs.WatchWatch,
          (endpoint) => continuity.verify(endpoint, this.#next),
          this.#signal,
        );
        const { call } = stream;
        removeListener = onAbort(this.#signal, () => call.cancel());
        const request = { ...this.#request, startRevision: this.#next };
        call.write({ requestUnion: { kind: "createRequest", value: WatchCreateRequest.create(request) } });
        for await (const response of call as AsyncIterable<WatchResponse>) {
          // A member refuses an old token in a response, and not with the status of the stream.
          const refusal = response.canceled && errorOfStatusText(response.cancelReason);
          if (refusal && this.#connection.renewsLogin(refusal, stream.credentials)) throw refusal;
          attempt = 0;
          continuity.accept(response);
          if (response.created && !response.canceled) {
            this.#next ||= (response.header?.revision ?? 0) + 1;
            this.#stream = stream;
            if (this.#wantsProgress) this.requestProgress();
            this.#wantsProgress = false;
            continue;
          }
          yield response;
          if (response.canceled) return;
          this.#next = Math.max(this.#next, reachedRevision(response) + 1);
        }
        throw new RequestError("Unavailable", "the member ended the watch");
      } catch (error) {
        this.#stream = undefined;
        if (this.#signal?.aborted) return;
        await this.#connection.recover(error, stream, attempt);
      } finally {
        removeListener();
        stream?.call.cancel();
      }
    }
  }
}
