import { decode, encode } from "../../../proto/codec.ts";
import {
  type ResponseHeader,
  WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type CallLimits, limitsOf } from "../../../src/api/call-limits.ts";
import {
  type AnyHandler,
  type CallContext,
  type RequestReceiver,
  type ResponseStream,
  type StreamHandler,
  settle,
} from "../../../src/api/rpc.ts";
import type { Waiter } from "../../../src/api/waiter.ts";
import type { Server } from "../../../src/server/member/server.ts";
import type { ServiceOptions } from "../../../src/server/services/options.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { atOnce } from "../../support/slices.ts";
import { type Bench, createBench } from "../watch/harness.ts";
import { noUsers } from "./no-users.ts";

/**
 * A member as the watch and lease services see it. Its store and watch hub are real, and the test sets its responses.
 */
export interface FakeMember {
  readonly server: Server;
  readonly env: FakeEnv;
  readonly bench: Bench;
  readonly stopping: AbortController;
  readonly options: ServiceOptions;
  raftTerm: number;
  leaseIds: readonly bigint[];
  propose(command: Command, limits: CallLimits): Promise<unknown>;
  leaseKeepAlive(id: bigint): Promise<number>;
  leaseTimeToLive: Server["leaseTimeToLive"];
}

export function createFakeMember(bench: Bench = createBench()): FakeMember {
  const notExpected = (): Promise<never> => Promise.reject(new Error("not expected"));
  const env = new FakeEnv();
  const stopping = new AbortController();
  const member: FakeMember = {
    env,
    bench,
    stopping,
    options: serviceOptions({ env, stopping: stopping.signal }),
    raftTerm: 2,
    leaseIds: [],
    propose: notExpected,
    leaseKeepAlive: notExpected,
    leaseTimeToLive: notExpected,
    server: {
      watch: bench.hub,
      state: { mvcc: bench.store, auth: { isEnabled: false }, leases: { size: 0, get: () => undefined } },
      access: noUsers,
      withdrawn: new AbortController().signal,
      leaseIds: () => atOnce(member.leaseIds),
      header: (revision: number): ResponseHeader => ({
        clusterId: 10n,
        memberId: 11n,
        revision,
        raftTerm: member.raftTerm,
      }),
      nextLeaseId: () => 4_711n,
      submit: (command: Command, limits: CallLimits, waiter: Waiter<unknown>) =>
        settle(member.propose(command, limits), waiter),
      leaseKeepAlive: (id: bigint, _: CallLimits, waiter: Waiter<number>) => settle(member.leaseKeepAlive(id), waiter),
      leaseTimeToLive: (...args: Parameters<Server["leaseTimeToLive"]>) => member.leaseTimeToLive(...args),
    } as unknown as Server,
  };
  return member;
}

export function context(
  metadata: Readonly<Record<string, string>> = {},
  signal = new AbortController().signal,
): CallContext {
  return Object.assign(limitsOf(signal), { metadata: (name: string) => metadata[name], peer: "127.0.0.1:1" });
}

export function serviceOptions(changes: Partial<ServiceOptions> = {}): ServiceOptions {
  return {
    env: new FakeEnv(),
    stopping: new AbortController().signal,
    heartbeatMs: 100,
    electionMs: 1_000,
    requestTimeoutMs: 7_000,
    maxTxnOps: 128,
    progressNotifyMs: 10_000,
    minTtlSeconds: 2,
    slowestClient: { bytes: 1 << 20, waitMs: 60_000 },
    ...changes,
  };
}

export function createWatch(key: string, fields: Partial<WatchCreateRequest> = {}): WatchRequest {
  return { requestUnion: { kind: "createRequest", value: WatchCreateRequest.create({ key, ...fields }) } };
}

export function openWatch(handlers: readonly AnyHandler[], metadata = {}): FakeCall<WatchRequest, WatchResponse> {
  return new FakeCall(handlers, rpcs.WatchWatch.path, context(metadata));
}

/**
 * One streaming call like that of a transport. Messages pass the codecs, and `closed` is called once, a moment later.
 */
export class FakeCall<Request, Response> {
  readonly #handler: StreamHandler;
  readonly #receiver: RequestReceiver<unknown>;
  readonly received: Response[] = [];
  ended: Error | "ok" | undefined;
  /** The number of responses that it can receive before it is no longer writable. */
  room = Number.POSITIVE_INFINITY;
  #writable = true;

  constructor(handlers: readonly AnyHandler[], path: string, callContext: CallContext = context()) {
    const handler = handlers.find((h) => h.rpc.path === path);
    if (handler?.kind !== "stream") throw new Error(`no streaming method ${path}`);
    this.#handler = handler;
    const call = this;
    const responses: ResponseStream<unknown> = {
      send(response) {
        if (call.ended !== undefined) throw new Error("sent after the end");
        const bytes = encode(handler.rpc.response, response as never);
        call.received.push(decode(handler.rpc.response, bytes) as Response);
        call.room--;
      },
      get writable() {
        return call.#writable && call.room > 0 && call.ended === undefined;
      },
      end(error) {
        if (call.ended !== undefined) return;
        call.ended = error ?? "ok";
        queueMicrotask(() => call.#receiver.closed());
      },
    };
    this.#receiver = handler.open(responses, callContext) as RequestReceiver<unknown>;
  }

  send(request: Request): void {
    const { rpc } = this.#handler;
    this.#receiver.request(decode(rpc.request, encode(rpc.request, request as never)));
  }

  halfClose(): void {
    this.#receiver.halfClosed();
  }

  set writable(writable: boolean) {
    const drained = writable && !this.#writable;
    this.#writable = writable;
    if (drained) this.#receiver.drained();
  }

  /** The client has gone. */
  cancel(): void {
    if (this.ended !== undefined) return;
    this.ended = new Error("cancelled by the client");
    this.#receiver.closed();
  }

  /** Returns the responses since the last call. */
  take(): Response[] {
    return this.received.splice(0);
  }
}
