import { setTimeout as sleep } from "node:timers/promises";
import { type ClientReadableStream, status } from "@grpc/grpc-js";
import { decode } from "../../proto/codec.ts";
import type * as pb from "../../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Rpc } from "../../src/api/rpc.ts";
import type { ApiClient, ServiceError } from "../support/client.ts";
import { type Cluster, startCluster } from "../support/cluster.ts";
import { isShort, STREAMS } from "./draw.ts";
import { JsonClient } from "./json-client.ts";
import { ANSWERED } from "./known-differences.ts";
import {
  CHOSEN_BY_SERVER,
  type Credentials,
  type Method,
  type MethodCall,
  type Operation,
  type Outcome,
} from "./operation.ts";
import { withoutTies } from "./ties.ts";
import { FOREIGN_TOKENS } from "./tokens.ts";
import { WatchStream } from "./watch-stream.ts";

const POLL_MS = 10;
const EXIT_MS = 200;
/** The end of a log that explains why a member has ended. */
const LOG_CHARS = 4_000;

/** How long is waited for answers, and for what watches say. */
export interface Patience {
  readonly answerMs: number;
  readonly watchMs: number;
}

interface Answer {
  readonly header?: pb.ResponseHeader | undefined;
  readonly answer: unknown;
  readonly secondsLeft?: number;
}

/** One side of the comparison: a cluster and its clients. Ids and terms are removed from its responses. */
export class Target {
  readonly patience: Patience;
  /** Of API level 3.6: HashKV tells the revision that it hashed, which etcd 3.5 does not. */
  readonly #tellsHashRevision: boolean;
  readonly #cluster: Cluster;
  readonly #clients: readonly ApiClient[];
  readonly #streams: WatchStream[];
  readonly #chosen: bigint[] = [];
  /** By login. */
  readonly #tokens = new Map<Credentials, string>(Object.entries(FOREIGN_TOKENS) as [Credentials, string][]);
  #lastMember = 0;

  private constructor(cluster: Cluster, patience: Patience, isOurs: boolean, isJson: boolean) {
    this.patience = patience;
    this.#tellsHashRevision = isOurs;
    this.#cluster = cluster;
    this.#clients = cluster.members.map((member) =>
      isJson ? new JsonClient(member.endpoint) : cluster.client(member),
    );
    // Where there are several members, watches are at all of them.
    this.#streams = Array.from({ length: STREAMS }, (_, stream) => this.#openStream(stream));
  }

  /** `binary`: etcd, several that take turns, or undefined for ours. With `isJson`, it is asked through its JSON gateway. */
  static async start(
    members: number,
    patience: Patience,
    flags: readonly string[],
    { binary, isJson = false }: { readonly binary?: string | readonly string[]; readonly isJson?: boolean } = {},
  ): Promise<Target> {
    return new Target(await startCluster(members, flags, binary), patience, binary === undefined, isJson);
  }

  async end(): Promise<void> {
    for (const stream of this.#streams) stream.close();
    for (const client of this.#clients) client.close();
    await this.#cluster.destroy();
  }

  stream(position: number): WatchStream {
    return this.#streams[position] as WatchStream;
  }

  /** `revision`: of the store, as known from the answers before. Rejects when the server did not answer. */
  async ask(operation: Operation, revision: number): Promise<Outcome> {
    const member = operation.member % this.#clients.length;
    // What is answered from one member's own state must not depend on how far behind the others it is.
    if (member !== this.#lastMember) await this.#barrier(this.#client(member));
    this.#lastMember = member;
    try {
      const { header, answer, secondsLeft } = await this.#ask(this.#client(member), operation, revision);
      const outcome = { kind: "ok", revision: header?.revision, answer } as const;
      return secondsLeft === undefined ? outcome : { ...outcome, secondsLeft };
    } catch (error) {
      const { code, details } = error as Partial<ServiceError>;
      if (code === undefined || isNoAnswer(code, details)) throw await this.#whyNoAnswer(member, error);
      return { kind: "error", code, message: details ?? "" };
    }
  }

  /** Adds the end of the member's log if the member has ended. */
  async #whyNoAnswer(position: number, error: unknown): Promise<unknown> {
    const member = this.#cluster.member(position);
    // Its connections end a moment before the process does.
    await Promise.race([member.exited(), sleep(EXIT_MS)]);
    if (member.running) return error;
    return new Error(`${member.name} has ended: ${error}\n${member.log.slice(-LOG_CHARS)}`, { cause: error });
  }

  /**
   * Resolves when all members have finished the compaction to this revision. HashKV of the revision then returns the hash
   * that the compaction stored, with the previous compact revision (N-5). Rejects after a timeout.
   */
  async compacted(revision: number): Promise<void> {
    const deadline = Date.now() + this.patience.answerMs;
    for (const client of this.#clients) {
      await this.#barrier(client);
      while ((await client.hashKv(revision)).compactRevision >= revision) {
        if (Date.now() > deadline) throw new Error(`the compaction to ${revision} did not come to its end`);
        await sleep(POLL_MS);
      }
    }
  }

  /** Resolves when the member has applied everything that was acknowledged. A refusal comes after that, too. */
  async #barrier(client: ApiClient): Promise<void> {
    try {
      await client.range({ key: "barrier" }, this.patience.answerMs);
    } catch (error) {
      if ((error as Partial<ServiceError>).details !== "etcdserver: user name is empty") throw error;
    }
  }

  #openStream(stream: number, as?: Credentials): WatchStream {
    const client = this.#client(stream % this.#clients.length);
    return new WatchStream(client, this.patience.watchMs, (id) => this.#standIn(id), this.#metadata(as));
  }

  #metadata(as: Credentials | undefined): Record<string, string> {
    // A login that was refused, or was left out of the sequence, gave no token.
    return as === undefined ? {} : { token: this.#tokens.get(as) ?? "none" };
  }

  #client(member: number): ApiClient {
    return this.#clients[member] as ApiClient;
  }

  async #ask(client: ApiClient, operation: Operation, revision: number): Promise<Answer> {
    const patience = { timeoutMs: this.patience.answerMs, metadata: this.#metadata(operation.as) };
    const call = async <Q, A extends AnyResponse>(rpc: Rpc<Q, A>, request: Q, read: (response: A) => unknown) => {
      const response = await client.unary(rpc, request, patience);
      return { header: response.header, answer: read(response) };
    };
    switch (operation.kind) {
      case "range":
        return call(rpcs.KVRange, operation.request, (response) => this.#range(response, operation.request));
      case "put":
        return call(rpcs.KVPut, this.#realPut(operation.request), (response) => this.#put(response));
      case "deleteRange":
        return call(rpcs.KVDeleteRange, operation.request, (response) => this.#delete(response));
      case "txn":
        return call(rpcs.KVTxn, this.#realTxn(operation.request), (response) => this.#txn(response, operation.request));
      case "compact":
        return call(rpcs.KVCompact, operation.request, () => "compacted");
      case "hashKv": {
        const { request } = operation;
        const response = await client.unary(rpcs.MaintenanceHashKV, request, patience);
        const { header, hash, compactRevision, hashRevision } = response;
        const hashed = request.revision !== 0 ? request.revision : header?.revision;
        const isTold = !this.#tellsHashRevision || hashRevision === hashed;
        return { header, answer: { hash, compactRevision, ...(isTold ? {} : { hashRevision }) } };
      }
      case "leaseGrant": {
        const { request } = operation;
        const { header, ID, TTL, error } = await client.unary(rpcs.LeaseLeaseGrant, request, patience);
        const isChosen = request.ID === 0n;
        // It would end by itself, at another moment on each side.
        if (isShort(request)) await this.#revokeAtOnce(client, ID, patience);
        else if (isChosen) this.#chosen.push(ID);
        return { header, answer: { ID: isChosen ? ID > 0n : ID, TTL, error } };
      }
      case "leaseRevoke":
        return call(rpcs.LeaseLeaseRevoke, { ID: this.#real(operation.request.ID) }, () => "revoked");
      case "leaseKeepAlive": {
        const stream = client.bidi(rpcs.LeaseLeaseKeepAlive, patience.metadata);
        stream.write({ ID: this.#real(operation.id) });
        const { header, ID, TTL } = await firstResponse(stream, patience);
        return { header, answer: { ID: this.#standIn(ID), TTL } };
      }
      case "leaseTimeToLive": {
        const request = { ...operation.request, ID: this.#real(operation.request.ID) };
        const { header, ID, TTL, grantedTTL, keys } = await client.unary(rpcs.LeaseLeaseTimeToLive, request, patience);
        const answer = { ID: this.#standIn(ID), grantedTTL, keys: keys.toSorted() };
        return TTL < 0 ? { header, answer: { ...answer, TTL } } : { header, answer, secondsLeft: TTL };
      }
      case "leaseLeases":
        return call(rpcs.LeaseLeaseLeases, {}, ({ leases }) =>
          leases.map(({ ID }) => String(this.#standIn(ID))).sort(),
        );
      case "watchCreate":
        return { answer: await this.stream(operation.stream).create(operation.request) };
      case "watchCancel":
        return { answer: await this.stream(operation.stream).cancel(operation.watchId) };
      case "watchProgress":
        return { answer: await this.stream(operation.stream).progress(revision) };
      case "watchOpen":
        this.stream(operation.stream).close();
        this.#streams[operation.stream] = this.#openStream(operation.stream, operation.as);
        return { answer: "opened" };
      case "settle":
        return { answer: "settled" };
      case "login": {
        const { header, token } = await client.unary(rpcs.AuthAuthenticate, operation.request, patience);
        this.#tokens.set(operation.login, token);
        return { header, answer: token === "" ? "no token" : "a token" };
      }
      case "call":
        return callMethod(client, operation, patience);
    }
  }

  async #revokeAtOnce(client: ApiClient, ID: bigint, options: CallOptions): Promise<void> {
    try {
      await client.unary(rpcs.LeaseLeaseRevoke, { ID }, options);
    } catch (error) {
      // The machine was so slow that it had ended.
      if ((error as Partial<ServiceError>).code !== status.NOT_FOUND) throw error;
    }
  }

  /** The n-th lease whose id the server chose, by its stand-in. */
  #real(id: bigint): bigint {
    return id < CHOSEN_BY_SERVER ? id : (this.#chosen[Number(id - CHOSEN_BY_SERVER)] ?? id);
  }

  #standIn(id: bigint): bigint {
    const position = this.#chosen.indexOf(id);
    return position < 0 ? id : CHOSEN_BY_SERVER + BigInt(position);
  }

  #realPut(request: pb.PutRequest): pb.PutRequest {
    return request.lease < CHOSEN_BY_SERVER ? request : { ...request, lease: this.#real(request.lease) };
  }

  #realTxn(request: pb.TxnRequest): pb.TxnRequest {
    const compare = request.compare.map((one): pb.Compare => {
      if (one.targetUnion?.kind !== "lease") return one;
      return { ...one, targetUnion: { kind: "lease", value: this.#real(one.targetUnion.value) } };
    });
    const ops = (of: readonly pb.RequestOp[]): pb.RequestOp[] => of.map((op) => this.#realOp(op));
    return { compare, success: ops(request.success), failure: ops(request.failure) };
  }

  #realOp(op: pb.RequestOp): pb.RequestOp {
    const { request } = op;
    if (request?.kind === "requestPut") return { request: { ...request, value: this.#realPut(request.value) } };
    if (request?.kind === "requestTxn") return { request: { ...request, value: this.#realTxn(request.value) } };
    return op;
  }

  #pair(bytes: Uint8Array): mvccpb.KeyValue {
    const pair = decode(mvccpb.KeyValue, bytes);
    return { ...pair, lease: this.#standIn(pair.lease) };
  }

  #range({ kvs, more, count }: pb.RangeResponse, request: pb.RangeRequest): object {
    const pairs = kvs.map((bytes) => this.#pair(bytes));
    return { kvs: withoutTies(pairs, more, count, request), more, count };
  }

  #put({ prevKv }: pb.PutResponse): object {
    return { prevKv: prevKv === undefined ? undefined : this.#pair(prevKv) };
  }

  #delete({ deleted, prevKvs }: pb.DeleteRangeResponse): object {
    return { deleted, prevKvs: prevKvs.map((bytes) => this.#pair(bytes)) };
  }

  #txn({ succeeded, responses }: pb.TxnResponse, { success, failure }: pb.TxnRequest): object {
    const asked = succeeded ? success : failure;
    return { succeeded, responses: responses.map(({ response }, i) => this.#op(response, asked[i]?.request)) };
  }

  /** The revision in an inner header is part of the contract (H-2, G-5). */
  #op(response: pb.ResponseOp["response"], asked: pb.RequestOp["request"]): object {
    if (response === undefined) return { kind: "nothing" };
    const { kind, value } = response;
    const revision = value.header?.revision;
    switch (kind) {
      case "responseRange":
        if (asked?.kind !== "requestRange") return { kind, notAsked: asked?.kind };
        return { kind, revision, ...this.#range(value, asked.value) };
      case "responsePut":
        return { kind, revision, ...this.#put(value) };
      case "responseDeleteRange":
        return { kind, revision, ...this.#delete(value) };
      case "responseTxn":
        if (asked?.kind !== "requestTxn") return { kind, notAsked: asked?.kind };
        return { kind, revision, ...this.#txn(value, asked.value) };
    }
  }
}

interface AnyResponse {
  readonly header?: pb.ResponseHeader | undefined;
}

/** These tell what each server knows of itself. */
const ABOUT_ITSELF: ReadonlySet<Method> = new Set(["MaintenanceStatus", "ClusterMemberList"]);

async function callMethod(client: ApiClient, { method, request }: MethodCall, options: CallOptions): Promise<Answer> {
  const rpc = rpcs[method] as unknown as Rpc<object, AnyResponse>;
  if (rpc.stream === "serverStream") {
    await firstResponse(client.stream(rpc, request as object, options.metadata), options);
    return { answer: ANSWERED };
  }
  const { header, ...answer } = await client.unary(rpc, request as object, options);
  return { header, answer: ABOUT_ITSELF.has(method) ? ANSWERED : answer };
}

/** A healthy server answers none of these requests with UNAVAILABLE. The deadline is that of this client. */
function isNoAnswer(code: number, details = ""): boolean {
  return code === status.UNAVAILABLE || (code === status.DEADLINE_EXCEEDED && details.startsWith("Deadline exceeded"));
}

interface CallOptions {
  readonly timeoutMs: number;
  readonly metadata: Record<string, string>;
}

/** Cancels the stream afterwards. */
function firstResponse<Response>(
  stream: ClientReadableStream<Response>,
  { timeoutMs }: CallOptions,
): Promise<Response> {
  return new Promise<Response>((resolve, reject) => {
    setTimeout(() => reject(new Error(`a stream had no response within ${timeoutMs} ms`)), timeoutMs).unref();
    stream.on("data", resolve);
    stream.on("error", reject);
    stream.on("end", () => reject(new Error("the server ended a stream without a response")));
  }).finally(() => stream.cancel());
}
