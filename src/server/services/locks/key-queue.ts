import { decode } from "../../../../proto/codec.ts";
import {
  Compare,
  CompareCompareTarget,
  DeleteRangeRequest,
  type LeaseGrantResponse,
  PutRequest,
  RangeRequest,
  type ResponseHeader,
  type TxnRequest,
  type TxnResponse,
  WatchCreateRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { must } from "../../../../raft/assert.ts";
import type { KeyVersion } from "../../../../storage/mvcc/mvcc.ts";
import { PATIENT } from "../../../api/call-limits.ts";
import { ApiError, Code, errors } from "../../../api/errors.ts";
import type { CallContext } from "../../../api/rpc.ts";
import { microtask } from "../../../platform/microtask.ts";
import type { Meter, Sliced } from "../../../platform/scheduling/meter.ts";
import type { Server } from "../../member/server.ts";
import { AS_ANY_USER } from "../../state/auth/access.ts";
import { readValue, visitSlice } from "../../state/slices.ts";
import { NO_PUT } from "../../watch/stream.ts";
import type { ServiceOptions } from "../options.ts";
import { type RunSliced, slicedRunner } from "../ranges/read-jobs.ts";

/** A candidate's key, as it is stored. */
export interface Candidate {
  readonly key: string;
  readonly lease: bigint;
  readonly createRevision: number;
  readonly value: Uint8Array;
  /** The header of the transaction that created or found the key. */
  readonly header: ResponseHeader | undefined;
}

/** What all queues of a service share. */
export interface QueueDeps {
  readonly server: Server;
  readonly stopping: AbortSignal;
  readonly runSliced: RunSliced;
}

export type QueueOptions = Pick<ServiceOptions, "stopping" | "env" | "sliceWork">;

export function queueDeps(server: Server, { stopping, env, sliceWork }: QueueOptions): QueueDeps {
  return { server, stopping, runSliced: slicedRunner(server.state.mvcc, env, sliceWork) };
}

const DEFAULT_LEASE_SECONDS = 60;
const WATCH_BATCH_BYTES = 64 << 10;
const sessionExpired = new ApiError(Code.Unknown, "mutex: session is expired");

/** Returns the lease that the client names. If it names none, grants one that is never renewed. */
export async function leaseFor(wanted: bigint, server: Server, context: CallContext): Promise<bigint> {
  if (wanted !== 0n) return wanted;
  server.access.check(context, AS_ANY_USER);
  const command = { leaseGrant: { ID: server.nextLeaseId(), TTL: DEFAULT_LEASE_SECONDS } };
  return ((await server.propose(command, context)) as LeaseGrantResponse).ID;
}

/**
 * The queue behind locks and elections. Each candidate creates a key below a common prefix, attached to its lease. The
 * candidate with the oldest key is first. Each of the others waits until the key before its own is deleted, so a
 * deletion wakes only one of them.
 */
export class KeyQueue {
  readonly #server: Server;
  readonly #context: CallContext;
  readonly #stopping: AbortSignal;
  readonly #runSliced: RunSliced;
  readonly #prefix: string;
  readonly #end: string;

  constructor({ server, stopping, runSliced }: QueueDeps, name: string, context: CallContext) {
    this.#runSliced = runSliced;
    this.#server = server;
    this.#context = context;
    this.#stopping = stopping;
    this.#prefix = `${name}/`;
    // The character after "/".
    this.#end = `${name}0`;
    server.access.check(context, { kind: "read", key: this.#prefix, rangeEnd: this.#end });
  }

  /** Creates the candidate's key, unless it exists. */
  async enter(wantedLease: bigint, value: Uint8Array): Promise<Candidate> {
    const lease = await leaseFor(wantedLease, this.#server, this.#context);
    const key = `${this.#prefix}${lease.toString(16)}`;
    const txn: TxnRequest = {
      compare: [Compare.create({ key, target: CompareCompareTarget.CREATE })],
      success: [{ request: { kind: "requestPut", value: PutRequest.create({ key, value, lease }) } }],
      failure: [{ request: { kind: "requestRange", value: RangeRequest.create({ key }) } }],
    };
    const response = (await this.#server.propose({ txn }, this.#context)) as TxnResponse;
    const { header } = response;
    if (response.succeeded) return { key, lease, createRevision: header?.revision ?? 0, value, header };
    const [existing] = response.responses;
    const kv = existing?.response?.kind === "responseRange" ? existing.response.value.kvs[0] : undefined;
    const { createRevision, value: known } = decode(KeyValue, must(kv, "a key that exists was not returned"));
    return { key, lease, createRevision, value: known, header };
  }

  /** Resolves with the header of the response when the candidate is first. If the client gives up, deletes its key. */
  async awaitTurn(candidate: Candidate): Promise<ResponseHeader> {
    try {
      return await this.#awaitTurn(candidate);
    } catch (error) {
      if (this.#context.aborted) await this.#leave(candidate);
      throw error;
    }
  }

  async #awaitTurn({ key, createRevision }: Candidate): Promise<ResponseHeader> {
    const { mvcc } = this.#server.state;
    for (;;) {
      const before = await this.#runSliced(this.#context, (meter) =>
        this.#pick(createRevision, (other, chosen) => other > chosen, meter),
      );
      if (before !== undefined) {
        const isStillThere = mvcc.get(before.key, mvcc.currentRevision)?.createRevision === before.createRevision;
        if (isStillThere) await this.#deleted(before.key);
        continue;
      }
      // This member may lag: elsewhere the lease has expired, and the next candidate is already first.
      await this.#server.readBarrier(this.#context);
      if (mvcc.get(key, mvcc.currentRevision)?.createRevision !== createRevision) throw sessionExpired;
      return this.#server.header(mvcc.currentRevision);
    }
  }

  /** Deletes the candidate's key although the client is gone. Its lease would do so later. */
  async #leave({ key }: Candidate): Promise<void> {
    const credentials = { metadata: (name: string) => this.#context.metadata(name) };
    const { certificateName, peer, proposalListener, denialListener } = this.#context;
    const deleteRange = DeleteRangeRequest.create({ key });
    await this.#server
      .propose({ deleteRange }, { ...PATIENT, ...credentials, certificateName, peer, proposalListener, denialListener })
      .catch((error: unknown) => {
        if (!(error instanceof ApiError)) throw error;
      });
  }

  /** Resolves when the key does not exist any more. */
  #deleted(key: string): Promise<void> {
    const { watch, state, readiness } = this.#server;
    const { signal } = this.#context;
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        signal.removeEventListener("abort", canceled);
        this.#stopping.removeEventListener("abort", stopped);
        unsubscribe();
        stream.close();
        settle();
      };
      const canceled = (): void => end(() => reject(errors.canceled));
      const stopped = (): void => end(() => reject(errors.stopped));
      const onEvents = (): void => {
        const responses = stream.take(WATCH_BATCH_BYTES);
        const refusal = responses.find(({ cancelReason }) => cancelReason !== "");
        if (refusal !== undefined) end(() => reject(new ApiError(Code.Unknown, refusal.cancelReason)));
        // The watch sees only deletes. It also ends when a compaction has removed the revision of the delete.
        else if (responses.some(({ events, canceled: isOver }) => isOver || events.length > 0)) end(resolve);
      };
      const stream = watch.openStream(() => microtask(onEvents));
      const refused = (refusal: ApiError): void => end(() => reject(refusal));
      const unsubscribe = readiness.onRefusal(refused);
      signal.addEventListener("abort", canceled);
      this.#stopping.addEventListener("abort", stopped);
      // The key was read in this turn, so the watch misses no delete.
      const startRevision = state.mvcc.currentRevision + 1;
      stream.create(WatchCreateRequest.create({ key, startRevision, filters: [NO_PUT] }));
      if (signal.aborted) canceled();
      else if (this.#stopping.aborted) stopped();
      else if (readiness.refusal !== undefined) refused(readiness.refusal);
    });
  }

  /** The encoded pair of the first candidate, as of the current revision. */
  first(): Promise<Uint8Array | undefined> {
    const { mvcc } = this.#server.state;
    const pick = (meter: Meter) => this.#pick(Number.POSITIVE_INFINITY, (other, chosen) => other < chosen, meter);
    return this.#runSliced(this.#context, function* (meter) {
      const version = yield* pick(meter);
      if (meter.isSpent) yield;
      return version && readValue(mvcc, version, meter);
    });
  }

  /** Returns the best of the keys that were created before the revision `below`. Any prefix can be named as a queue. */
  *#pick(
    below: number,
    isBetter: (createRevision: number, chosen: number) => boolean,
    meter: Meter,
  ): Sliced<KeyVersion | undefined> {
    const { mvcc } = this.#server.state;
    const revision = mvcc.currentRevision;
    let chosen: KeyVersion | undefined;
    const visitor = (version: KeyVersion): boolean => {
      const { createRevision } = version;
      if (createRevision < below && (chosen === undefined || isBetter(createRevision, chosen.createRevision))) {
        chosen = version;
      }
      return true;
    };
    for (let from: string | undefined = this.#prefix; from !== undefined; ) {
      if (meter.isSpent) yield;
      from = visitSlice(mvcc, from, this.#end, revision, meter, visitor);
    }
    return chosen;
  }
}
