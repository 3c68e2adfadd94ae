import { decode } from "../../proto/codec.ts";
import {
  Compare,
  CompareCompareTarget,
  DeleteRangeRequest,
  PutRequest,
  type RequestOp,
  type TxnResponse,
  WatchCreateRequest,
} from "../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { LeaderKey, LeaderResponse } from "../../proto/generated/v3electionpb.ts";
import { ApiError, Code, errors } from "../api/errors.ts";
import {
  type AnyHandler,
  type CallContext,
  type RequestReceiver,
  type ResponseStream,
  stream,
  unary,
} from "../api/rpc.ts";
import type { Server } from "../member/server.ts";
import { microtask } from "../platform/microtask.ts";
import { KeyQueue, leaseFor } from "./key-queue.ts";
import { asUnknown, recipe } from "./recipe.ts";
import { createStreamCalls } from "./stream-call.ts";
import { watchPermission } from "./watch-permission.ts";

const noLeader = new ApiError(Code.Unknown, "election: no leader");
const notLeader = new ApiError(Code.Unknown, "election: not leader");
const noLeaderField = new ApiError(Code.Unknown, '"leader" field must be provided');
const TAKE_BYTES = 64 << 10;

/** Elections as a service. The leader is the first in the queue of the election's name, and its key has its value. */
export function electionService(server: Server, stopping: AbortSignal): AnyHandler[] {
  const calls = createStreamCalls(stopping);

  /** Replicates the operation if the key is still that of this leader. */
  const asLeader = async ({ key, rev }: LeaderKey, op: RequestOp, context: CallContext): Promise<TxnResponse> => {
    if (key === "") throw errors.emptyKey;
    const compare = Compare.create({
      key,
      target: CompareCompareTarget.CREATE,
      targetUnion: { kind: "createRevision", value: rev },
    });
    return (await server.propose({ txn: { compare: [compare], success: [op], failure: [] } }, context)) as TxnResponse;
  };
  const proclaim = async (leader: LeaderKey, value: Uint8Array, context: CallContext) => {
    // Without a lease, the key of a leader that is gone would stay for ever.
    const lease = await leaseFor(leader.lease, server, context);
    const put = PutRequest.create({ key: leader.key, value, lease });
    const { header, succeeded } = await asLeader(leader, { request: { kind: "requestPut", value: put } }, context);
    if (!succeeded) throw notLeader;
    return { header };
  };
  const leaderOf = (queue: KeyQueue): LeaderResponse | undefined => {
    const { mvcc } = server.state;
    const key = queue.first();
    const version = key === undefined ? undefined : mvcc.get(key, mvcc.currentRevision);
    return version && { header: server.header(mvcc.currentRevision), kv: decode(KeyValue, mvcc.value(version)) };
  };

  return [
    unary(
      rpcs.ElectionCampaign,
      recipe(async ({ name, lease: wanted, value }, context) => {
        const queue = new KeyQueue(server, name, context, stopping);
        const candidate = await queue.enter(wanted, value);
        const { key, lease, createRevision: rev } = candidate;
        const leader = { name, key, rev, lease };
        // The candidate was there already, with another value.
        if (Buffer.compare(candidate.value, value) !== 0) await proclaim(leader, value, context);
        await queue.awaitTurn(candidate);
        // Like etcd, tell the revision of the entry, not that of the election.
        return { header: candidate.header, leader };
      }),
    ),

    unary(
      rpcs.ElectionProclaim,
      recipe(async ({ leader, value }, context) => {
        if (leader === undefined) throw noLeaderField;
        return await proclaim(leader, value, context);
      }),
    ),

    unary(
      rpcs.ElectionResign,
      recipe(async ({ leader }, context) => {
        if (leader === undefined) throw noLeaderField;
        const value = DeleteRangeRequest.create({ key: leader.key });
        const { header } = await asLeader(leader, { request: { kind: "requestDeleteRange", value } }, context);
        return { header };
      }),
    ),

    unary(
      rpcs.ElectionLeader,
      recipe(async ({ name }, context) => {
        const queue = new KeyQueue(server, name, context, stopping);
        await server.readBarrier(context);
        const response = leaderOf(queue);
        if (response === undefined) throw noLeader;
        return response;
      }),
    ),

    stream(rpcs.ElectionObserve, (responses, context) =>
      calls.open(responses, (end) => new Observer(server, context, stopping, responses, end, leaderOf)),
    ),
  ];
}

/** Sends the leader, and then each new leader and each new value of the leader. */
class Observer implements RequestReceiver<{ readonly name: string }> {
  readonly #server: Server;
  readonly #context: CallContext;
  readonly #stopping: AbortSignal;
  readonly #responses: ResponseStream<LeaderResponse>;
  readonly #end: (error?: Error) => void;
  readonly #leaderOf: (queue: KeyQueue) => LeaderResponse | undefined;
  readonly #watch;
  #queue: KeyQueue | undefined;
  /** The last revision of the leader's key that was sent. */
  #sent = 0;
  #isOver = false;

  constructor(
    server: Server,
    context: CallContext,
    stopping: AbortSignal,
    responses: ResponseStream<LeaderResponse>,
    end: (error?: Error) => void,
    leaderOf: (queue: KeyQueue) => LeaderResponse | undefined,
  ) {
    this.#server = server;
    this.#context = context;
    this.#stopping = stopping;
    this.#responses = responses;
    this.#end = end;
    this.#leaderOf = leaderOf;
    const wake = (): void => microtask(() => this.#changed());
    this.#watch = server.watch.openStream(wake, watchPermission(server, context));
  }

  request({ name }: { readonly name: string }): void {
    void this.#begin(name).catch((error: unknown) => this.#end(asUnknown(error) as Error));
  }

  async #begin(name: string): Promise<void> {
    const queue = new KeyQueue(this.#server, name, this.#context, this.#stopping);
    await this.#server.readBarrier(this.#context);
    if (this.#isOver) return;
    this.#queue = queue;
    this.#watch.create(WatchCreateRequest.create({ key: `${name}/`, rangeEnd: `${name}0` }));
    this.#tell();
  }

  /** Runs outside of any request, where an exception would end the process. A damaged row ends only this call. */
  #changed(): void {
    if (this.#isOver) return;
    try {
      for (const { canceled, cancelReason } of this.#watch.take(TAKE_BYTES)) {
        if (canceled) this.#end(new ApiError(Code.Unknown, cancelReason));
      }
      this.#tell();
    } catch (error) {
      this.#end(error as Error);
    }
  }

  /**
   * Sends the present leader, unless the client has it. While the client does not read, values in between are skipped.
   */
  #tell(): void {
    if (this.#isOver || this.#queue === undefined || !this.#responses.writable) return;
    const response = this.#leaderOf(this.#queue);
    const revision = response?.kv?.modRevision ?? 0;
    if (response === undefined || revision === this.#sent) return;
    this.#sent = revision;
    this.#responses.send(response);
  }

  halfClosed(): void {
    // The stream continues until the client cancels it.
  }

  drained(): void {
    this.#changed();
  }

  closed(): void {
    this.#isOver = true;
    this.#watch.close();
  }
}
