import type { LeaseGrantResponse, WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import type { UsageResponse, UsageRow } from "../../../../proto/generated/quoratepb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { CallContext, Rpc } from "../../../api/rpc.ts";
import { addAmounts, loadOf, noAmounts } from "../../../api/usage.ts";
import type { Env, Timer } from "../../../platform/env.ts";
import type { Server } from "../../member/server.ts";
import { LeaseOwners } from "./lease-owners.ts";
import { clientPath, firstKeyOf, prefixOf } from "./paths.ts";
import { Period } from "./period.ts";
import { Row, type Tally } from "./tally.ts";

/** A report covers the current period and the one before it. */
const PERIOD_MS = 5_000;
const REPORTED_ROWS = 512;
/** A report looks at the keys of about this many watches. */
const SAMPLED_WATCHES = 4_096;

export interface UnaryCall {
  /** As in env.now(). */
  readonly startedAt: number;
  /** Among the running calls. Only the accounting sets it. */
  position: number;
  readonly rpc: Rpc<unknown, unknown>;
  readonly request: unknown;
  readonly context: CallContext;
  /** Undefined if the call has failed. */
  readonly response?: unknown;
}

type Watchers = ReadonlyMap<bigint, { readonly range: { readonly start: string } }>;

interface OpenStream {
  readonly method: string;
  readonly client: string;
  /** The key of a range stream or an election. */
  key: string;
  /** Since they were last collected. */
  requests: number;
  watchers: Watchers | undefined;
}

/**
 * Counts what the clients of this member use, by client and by key prefix. The sums of the first thousand connections are
 * exact. Those of prefixes come from a sample if the member is busy.
 */
export class Accounting {
  readonly #server: Pick<Server, "access" | "state">;
  readonly #env: Env;
  readonly #streams = new Map<CallContext, OpenStream>();
  readonly #running: UnaryCall[] = [];
  readonly #leases: LeaseOwners;
  /** The amounts that are being added. One object serves all calls, and has the shape of the sums. */
  readonly #used = new Row("");
  #current: Period;
  #previous: Period;
  #timer: Timer | undefined;

  constructor(server: Pick<Server, "access" | "state">, env: Env, stopping: AbortSignal) {
    this.#server = server;
    this.#env = env;
    this.#leases = new LeaseOwners(server.state.leases);
    this.#previous = new Period(server, env.now());
    this.#current = new Period(server, env.now());
    if (!stopping.aborted) this.#timer = env.setTimer(this.#nextPeriod, PERIOD_MS);
    stopping.addEventListener("abort", () => this.#timer?.cancel());
  }

  began(call: UnaryCall): void {
    call.position = this.#running.push(call) - 1;
  }

  ended(call: UnaryCall, ms: number): void {
    if (this.#running[call.position] !== call) return;
    const last = this.#running.pop() as UnaryCall;
    if (last !== call) {
      last.position = call.position;
      this.#running[call.position] = last;
    }
    const { rpc, context, response } = call;
    if (rpc === GRANT && response !== undefined) this.#granted(response as LeaseGrantResponse, context);
    this.#count(this.#current, call, waitsForLock(call) ? 0 : ms);
  }

  #count(period: Period, { rpc, request, context }: UnaryCall, ms: number): void {
    const { receivedBytes = 0, sentBytes = 0, delayMs = 0 } = context;
    const weight = period.calls.weightOf(receivedBytes + sentBytes);
    let row = period.knownRow(context);
    const factor = row === undefined && period.isCrowded ? weight : 1;
    if (factor === 0) return;
    const used = this.#used;
    used.requests = 1;
    used.receivedBytes = receivedBytes;
    used.sentBytes = sentBytes;
    used.timeMs = ms;
    used.delayMs = delayMs;
    row ??= period.findRow(context);
    addAmounts(row, used, factor);
    if (weight > 0) this.#addToPrefix(period, row, rpc.method, firstKeyOf(rpc.service, request), weight);
    else if (row.method === "") row.method = rpc.method;
  }

  /** The caller counts the requests in the result. Bytes are collected from the context once in a period. */
  opened(method: string, context: CallContext): Pick<OpenStream, "requests" | "key"> {
    const stream = { method, client: this.#clientOf(context), key: "", requests: 0, watchers: undefined };
    this.#streams.set(context, stream);
    return stream;
  }

  closed(context: CallContext): void {
    const stream = this.#streams.get(context);
    if (stream !== undefined) this.#collect(context, stream);
    this.#streams.delete(context);
  }

  /** Counts the watches of an open stream. Returns the function that counts a response for the prefix of its watch. */
  watching(context: CallContext, watchers: Watchers): (response: WatchResponse) => void {
    const stream = this.#streams.get(context);
    if (stream !== undefined) stream.watchers = watchers;
    return ({ watchId, events }) => {
      let bytes = 0;
      for (const event of events) bytes += event.length;
      const weight = this.#current.events.weightOf(bytes);
      const key = weight === 0 ? undefined : watchers.get(watchId)?.range.start;
      if (key === undefined) return;
      const row = this.#current.prefixes.rowOf(prefixOf(key));
      row.sentBytes += weight * bytes;
      row.vote("Watch", "", loadOf({ ...NOTHING, sentBytes: weight * bytes }));
    };
  }

  report(): Omit<UsageResponse, "header"> {
    for (const [context, stream] of this.#streams) this.#collect(context, stream);
    const sum = new Period(this.#server, this.#previous.startedAt);
    for (const period of [this.#previous, this.#current]) {
      for (const kind of ["clients", "prefixes"] as const) {
        for (const row of period[kind].rows.values()) sum[kind].rowOf(row.path).absorb(row);
      }
    }
    // A client with a thousand slow reads may not have got any response yet.
    const now = this.#env.now();
    for (const call of this.#running) {
      if (!waitsForLock(call)) this.#count(sum, call, now - Math.max(call.startedAt, sum.startedAt));
    }
    this.#countWatches(sum);
    for (const [id, { client, weight }] of this.#leases.dropEnded()) {
      sum.clients.rowOf(client).leases += weight;
      const [key] = this.#server.state.leases.get(id)?.keys ?? [];
      if (key !== undefined) sum.prefixes.rowOf(prefixOf(key)).leases += weight;
    }
    const periodMs = Math.ceil(now - sum.startedAt);
    return { periodMs, clients: reported(sum.clients), prefixes: reported(sum.prefixes) };
  }

  #countWatches({ clients, prefixes }: Period): void {
    let total = 0;
    for (const { watchers } of this.#streams.values()) total += watchers?.size ?? 0;
    const weight = Math.ceil(total / SAMPLED_WATCHES);
    for (const { client, watchers } of this.#streams.values()) {
      if (watchers === undefined || watchers.size === 0) continue;
      clients.rowOf(client).watches += watchers.size;
      for (const { range } of watchers.values()) {
        if (Math.random() * weight < 1) prefixes.rowOf(prefixOf(range.start)).watches += weight;
      }
    }
  }

  #granted({ ID }: LeaseGrantResponse, context: CallContext): void {
    this.#leases.granted(ID, () => this.#current.knownRow(context)?.path ?? this.#clientOf(context));
  }

  #clientOf(context: CallContext): string {
    return clientPath(this.#server.access.nameOf(context), context.peer);
  }

  #addToPrefix(period: Period, client: Row, method: string, key: string, weight: number): void {
    const load = weight * loadOf(this.#used);
    const row = key === "" ? undefined : period.prefixes.rowOf(prefixOf(key));
    client.vote(method, row?.path ?? "", load);
    if (row === undefined) return;
    addAmounts(row, this.#used, weight);
    row.vote(method, "", load);
  }

  #collect(context: CallContext, stream: OpenStream): void {
    const { receivedBytes = 0, sentBytes = 0 } = context;
    if (stream.requests === 0 && sentBytes === 0) return;
    Object.assign(this.#used, { requests: stream.requests, receivedBytes, sentBytes, timeMs: 0, delayMs: 0 });
    stream.requests = 0;
    context.receivedBytes = 0;
    context.sentBytes = 0;
    const row = this.#current.clients.rowOf(stream.client);
    addAmounts(row, this.#used);
    this.#addToPrefix(this.#current, row, stream.method, stream.key, 1);
  }

  readonly #nextPeriod = (): void => {
    for (const [context, stream] of this.#streams) this.#collect(context, stream);
    this.#leases.dropEnded();
    // A call that was canceled while it waited for a leader gets no reply.
    for (const call of this.#running.filter(({ context }) => context.aborted)) {
      this.ended(call, this.#env.now() - call.startedAt);
    }
    this.#current.end();
    this.#previous = this.#current;
    this.#current = new Period(this.#server, this.#env.now());
    this.#timer = this.#env.setTimer(this.#nextPeriod, PERIOD_MS);
  };
}

const [LOCK, CAMPAIGN, GRANT]: readonly unknown[] = [rpcs.LockLock, rpcs.ElectionCampaign, rpcs.LeaseLeaseGrant];
const NOTHING = noAmounts();

/** That time is no work. */
const waitsForLock = ({ rpc }: UnaryCall): boolean => rpc === LOCK || rpc === CAMPAIGN;

function reported(tally: Tally): UsageRow[] {
  tally.shrinkTo(REPORTED_ROWS);
  return Array.from(tally.rows.values(), (row) => ({
    ...row,
    timeMs: Math.round(row.timeMs),
    delayMs: Math.round(row.delayMs),
  }));
}
