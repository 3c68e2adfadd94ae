import { decode } from "../../../proto/codec.ts";
import {
  type LeaseKeepAliveResponse,
  WatchCreateRequest,
  type WatchResponse,
} from "../../../proto/generated/etcdserverpb.ts";
import { Event, KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient, ServiceError } from "../../support/client.ts";
import type { MemberProcess } from "../../support/cluster.ts";

/** The metadata that etcd's clients send with watches and keep-alives. */
export const REQUIRES_LEADER = { hasleader: "true" };

/** The members among which a client chooses when its own is lost. */
export interface Endpoints {
  client(member: MemberProcess): ApiClient;
  readonly members: readonly MemberProcess[];
}

/**
 * A stream that behaves like those of etcd's Go client. If its connection breaks, it is opened again at once, at
 * another member. The error "no leader" is final: the application loses its watch.
 */
abstract class ResumingStream {
  readonly #endpoints: Endpoints;
  #cancel = (): void => undefined;
  /** The reason that the server gave. */
  cancelledBy: string | undefined;
  resumed = 0;

  constructor(endpoints: Endpoints, member: MemberProcess) {
    this.#endpoints = endpoints;
    // After the constructors of the subclass.
    queueMicrotask(() => this.#connect(member));
  }

  protected abstract open(client: ApiClient, onError: (error: ServiceError) => void): () => void;

  close(): void {
    this.cancelledBy ??= "closed by the test";
    this.#cancel();
  }

  #connect(member: MemberProcess): void {
    let isOver = false;
    this.#cancel = this.open(this.#endpoints.client(member), (error) => {
      if (isOver || this.cancelledBy !== undefined) return;
      isOver = true;
      const others = this.#endpoints.members.filter((other) => other !== member && other.running);
      const next = others[this.resumed++ % others.length];
      if (next === undefined || /no leader/.test(error.message)) this.cancelledBy = error.message;
      else this.#connect(next);
    });
  }
}

/** Watches a prefix from a revision on. */
export class ResumingWatch extends ResumingStream {
  readonly keys: string[] = [];
  readonly #prefix: string;
  #nextRevision: number;

  constructor(endpoints: Endpoints, member: MemberProcess, prefix: string, startRevision: number) {
    super(endpoints, member);
    this.#prefix = prefix;
    this.#nextRevision = startRevision;
  }

  protected open(client: ApiClient, onError: (error: ServiceError) => void): () => void {
    const stream = client.bidi(rpcs.WatchWatch, REQUIRES_LEADER);
    stream.on("error", onError).on("data", ({ events }: WatchResponse) => {
      for (const bytes of events) {
        const { key, modRevision } = decode(KeyValue, decode(Event, bytes).kv);
        this.keys.push(key);
        this.#nextRevision = modRevision + 1;
      }
    });
    const range = { key: this.#prefix, rangeEnd: `${this.#prefix}\xff`, startRevision: this.#nextRevision };
    stream.write({ requestUnion: { kind: "createRequest", value: WatchCreateRequest.create(range) } });
    return () => stream.cancel();
  }
}

const RENEW_MS = 100;

/** Renews a lease continuously. */
export class ResumingKeepAlive extends ResumingStream {
  renewals = 0;
  /** The number of responses that report that the lease is gone. */
  expired = 0;
  readonly #id: bigint;

  constructor(endpoints: Endpoints, member: MemberProcess, id: bigint) {
    super(endpoints, member);
    this.#id = id;
  }

  protected open(client: ApiClient, onError: (error: ServiceError) => void): () => void {
    const stream = client.bidi(rpcs.LeaseLeaseKeepAlive, REQUIRES_LEADER);
    let timer: NodeJS.Timeout | undefined;
    const renew = (): void => void stream.write({ ID: this.#id });
    const stop = (): void => clearTimeout(timer);
    stream.on("data", ({ TTL }: LeaseKeepAliveResponse) => {
      this.renewals++;
      if (TTL === 0) this.expired++;
      timer = setTimeout(renew, RENEW_MS);
    });
    stream.on("error", (error: ServiceError) => {
      stop();
      onError(error);
    });
    renew();
    return () => {
      stop();
      stream.cancel();
    };
  }
}
