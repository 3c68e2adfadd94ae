import { decode } from "../../../proto/codec.ts";
import {
  Compare,
  CompareCompareTarget,
  DeleteRangeRequest,
  PutRequest,
  type RequestOp,
  type TxnResponse,
  WatchCreateRequest,
} from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { LeaderKey, LeaderResponse } from "../../../proto/generated/v3electionpb.ts";
import { ApiError, Code, errors } from "../../api/errors.ts";
import { type AnyHandler, type CallContext, IGNORE_REQUESTS, type RequestReceiver } from "../../api/rpc.ts";
import { microtask } from "../../platform/microtask.ts";
import type { Server } from "../member/server.ts";
import { KeyQueue, leaseFor, type QueueDeps, type QueueOptions, queueDeps } from "./locks/key-queue.ts";
import { asUnknown, recipe } from "./locks/recipe.ts";
import { type StreamCall, stoppableStream } from "./streams/stream-call.ts";
import { watchPermission } from "./watches/watch-permission.ts";

const noLeader = new ApiError(Code.Unknown, "election: no leader");
const notLeader = new ApiError(Code.Unknown, "election: not leader");
const noLeaderField = new ApiError(Code.Unknown, '"leader" field must be provided');

/** Elections as a service. The leader is the first candidate in the queue. Its key holds the proclaimed value. */
export function electionService(server: Server, options: QueueOptions): AnyHandler[] {
  const deps = queueDeps(server, options);
  /** Proposes a transaction that runs the operation only if the leader's key still exists. */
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

  return [
    recipe(rpcs.ElectionCampaign, async ({ name, lease: wanted, value }, context) => {
      const queue = new KeyQueue(deps, name, context);
      const candidate = await queue.enter(wanted, value);
      const { key, lease, createRevision: rev } = candidate;
      const leader = { name, key, rev, lease };
      // The candidate was there already, with another value.
      if (Buffer.compare(candidate.value, value) !== 0) await proclaim(leader, value, context);
      await queue.awaitTurn(candidate);
      // As in etcd, the header has the revision at which the candidate entered, not that at which it won.
      return { header: candidate.header, leader };
    }),

    recipe(rpcs.ElectionProclaim, async ({ leader, value }, context) => {
      if (leader === undefined) throw noLeaderField;
      return await proclaim(leader, value, context);
    }),

    recipe(rpcs.ElectionResign, async ({ leader }, context) => {
      if (leader === undefined) throw noLeaderField;
      const value = DeleteRangeRequest.create({ key: leader.key });
      const { header } = await asLeader(leader, { request: { kind: "requestDeleteRange", value } }, context);
      return { header };
    }),

    recipe(rpcs.ElectionLeader, async ({ name }, context) => {
      const queue = new KeyQueue(deps, name, context);
      await server.readBarrier(context);
      const response = await leaderOf(server, queue);
      if (response === undefined) throw noLeader;
      return response;
    }),

    stoppableStream(rpcs.ElectionObserve, options.stopping, (call) => observe(deps, call)),
  ];
}

async function leaderOf(server: Server, queue: KeyQueue): Promise<LeaderResponse | undefined> {
  const header = server.header(server.state.mvcc.currentRevision);
  const kv = await queue.first();
  return kv && { header, kv: decode(KeyValue, kv) };
}

/** Sends the leader, and then each new leader and each new value of the leader. */
function observe(
  deps: QueueDeps,
  { context, responses, end }: StreamCall<LeaderResponse>,
): RequestReceiver<{ readonly name: string }> {
  const { server } = deps;
  const watch = server.watch.openStream(() => microtask(onChange), watchPermission(server, context));
  let queue: KeyQueue | undefined;
  let sentRevision = 0;
  let isOver = false;
  let isSearching = false;
  let hasChanged = false;

  async function begin(name: string): Promise<void> {
    const requested = new KeyQueue(deps, name, context);
    await server.readBarrier(context);
    if (isOver) return;
    queue = requested;
    watch.create(WatchCreateRequest.create({ key: `${name}/`, rangeEnd: `${name}0` }));
    sendLeader();
  }

  /** Runs outside of any request, where an exception would end the process. A damaged row ends only this call. */
  function onChange(): void {
    if (isOver) return;
    try {
      for (const { canceled, cancelReason } of watch.take(Number.POSITIVE_INFINITY)) {
        if (canceled) end(new ApiError(Code.Unknown, cancelReason));
      }
      sendLeader();
    } catch (error) {
      end(error as Error);
    }
  }

  /** Sends the current leader, unless the client has it. A client that does not read misses the values in between. */
  function sendLeader(): void {
    hasChanged = true;
    if (isOver || isSearching || queue === undefined || !responses.writable) return;
    isSearching = true;
    hasChanged = false;
    leaderOf(server, queue).then(found).catch(end);
  }

  function found(response: LeaderResponse | undefined): void {
    isSearching = false;
    const revision = response?.kv?.modRevision ?? 0;
    if (!isOver && response !== undefined && revision !== sentRevision) {
      const { budget } = context;
      const bytes = rpcs.ElectionObserve.response.size(response);
      if (budget !== undefined && (budget.isCrowded?.() || !budget.claim(bytes))) {
        // The value is not kept meanwhile, because thousands of observers may wait.
        isSearching = true;
        hasChanged = true;
        budget
          .whenFree(bytes, context.signal)
          .then(() => found(undefined))
          .catch(end);
        return;
      }
      sentRevision = revision;
      responses.send(response);
    }
    if (hasChanged) sendLeader();
  }

  return {
    ...IGNORE_REQUESTS,
    request: ({ name }) => void begin(name).catch((error: unknown) => end(asUnknown(error) as Error)),
    drained: onChange,
    closed() {
      isOver = true;
      watch.close();
    },
  };
}
