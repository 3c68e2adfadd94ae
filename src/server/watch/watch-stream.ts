import type { WatchCreateRequest } from "../../../proto/generated/etcdserverpb.ts";
import { endedResponse, NO_WATCH, type Outgoing } from "./responses.ts";
import type { StreamState, Watcher } from "./stream.ts";

export interface StreamHub {
  create(stream: StreamState, request: WatchCreateRequest): void;
  cancel(stream: StreamState, watchId: bigint): void;
  requestProgress(stream: StreamState): void;
  prepareResumption(stream: StreamState): void;
  take(stream: StreamState, maxBytes: number): readonly Outgoing[];
  close(stream: StreamState): void;
}

/** A stream of watches, as a service uses it. */
export class WatchStream {
  /** Why the hub has ended the stream. `take` then returns one last response with this reason. */
  failure: string | undefined;
  readonly #hub: StreamHub;
  readonly #state: StreamState;
  #last: Outgoing[] | undefined;

  constructor(hub: StreamHub, state: StreamState) {
    this.#hub = hub;
    this.#state = state;
  }

  get watchers(): ReadonlyMap<bigint, Pick<Watcher, "range">> {
    return this.#state.watchers;
  }

  /** The hub does not limit the responses to create and cancel requests, so the caller must then end the stream. */
  get hasTooManyReplies(): boolean {
    return this.#state.hasTooManyReplies;
  }

  get queuedReplies(): number {
    return this.#state.queuedReplies;
  }

  get hasQueued(): boolean {
    return this.#state.hasQueued;
  }

  create(request: WatchCreateRequest): void {
    this.#hub.create(this.#state, request);
  }

  cancel(watchId: bigint): void {
    this.#hub.cancel(this.#state, watchId);
  }

  /**
   * Queues a progress response behind the events, if every live watch of the stream has started and caught up, and the
   * stream has room. Otherwise there is no response, and the client has to ask again.
   */
  requestProgress(): void {
    this.#hub.requestProgress(this.#state);
  }

  /**
   * Queues a progress response for each watch that has missed nothing, but whose client would resume it at a compacted revision.
   * Other watches get one only if they have asked for progress, because some programs expect events in every response.
   * A watch whose last event has the current revision gets none.
   */
  prepareResumption(): void {
    this.#hub.prepareResumption(this.#state);
  }

  /**
   * Returns the next responses in order, about `maxBytes` of them. Their headers contain only the revision, which is 0
   * where etcd sends none. Must be called until it returns nothing, as long as the client reads.
   */
  take(maxBytes: number): readonly Outgoing[] {
    return this.#last?.splice(0) ?? this.#hub.take(this.#state, maxBytes);
  }

  close(): void {
    this.#hub.close(this.#state);
  }

  breakOff(reason: string): void {
    this.close();
    this.failure = reason;
    this.#last = [endedResponse(NO_WATCH, reason, 0)];
    this.#state.wake();
  }
}
