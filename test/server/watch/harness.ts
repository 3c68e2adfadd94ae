import { decode, encode } from "../../../proto/codec.ts";
import { WatchCreateRequest, WatchResponse } from "../../../proto/generated/etcdserverpb.ts";
import { Event, KeyValue } from "../../../proto/generated/mvccpb.ts";
import { Meter, type Sliced } from "../../../src/platform/scheduling/meter.ts";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import { watchLimits } from "../../../src/server/member/watch-limits.ts";
import type { Outgoing } from "../../../src/server/watch/responses.ts";
import { WatchHub, type WatchLimits } from "../../../src/server/watch/watch-hub.ts";
import type { WatchStream } from "../../../src/server/watch/watch-stream.ts";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../../storage/mvcc/restore.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { joiningParts } from "../../support/response-parts.ts";

/** A store with a hub on top, as the driver holds them: every change is published at once. */
export interface Bench {
  readonly store: Mvcc;
  readonly hub: WatchHub;
  /** Calls of onWork. */
  workCalls: number;
  /** One revision made of all the changes in the callback. */
  change(edit: (store: Mvcc) => void): number;
  put(key: string, value?: string | Uint8Array): number;
  del(key: string, end?: string): number;
  /** Does a slice of all work that waits. Returns whether there is more. */
  turn(): boolean;
  /** Calls `turn` until it has nothing to do; returns the number of calls. */
  settle(): number;
  /** Opens a stream and creates these watches. */
  open(...requests: Partial<WatchCreateRequest>[]): Client;
}

export function createBench(changed: Partial<WatchLimits> = {}): Bench {
  const store = createMvccRestore(createMemoryBackend()).finish().mvcc;
  const limits = { ...watchLimits(DEFAULT_LIMITS, 1_572_864), ...changed };
  const meter = new Meter();
  const jobs: Sliced<void>[] = [];
  const doSlice = (job: Sliced<void>): void => {
    meter.refill(limits.sliceWork);
    if (!job.next().done) jobs.push(job);
  };
  const hub = new WatchHub(store, limits, { onWork: () => bench.workCalls++, run: (work) => doSlice(work(meter)) });
  const bench: Bench = {
    store,
    hub,
    workCalls: 0,
    change(edit) {
      while (hub.unfinished !== undefined) hub.unfinished.next();
      store.beginChange();
      edit(store);
      const { revision, events } = store.endChange();
      hub.publish(revision, events);
      return revision;
    },
    put: (key, value = "v") =>
      bench.change((s) => s.put(key, typeof value === "string" ? Buffer.from(value) : value, 0n)),
    del: (key, end = "") => bench.change((s) => s.deleteRange(key, end)),
    turn() {
      hub.unfinished?.next();
      for (const job of jobs.splice(0)) doSlice(job);
      return hub.catchUp() || jobs.length > 0 || hub.unfinished !== undefined;
    },
    settle() {
      let calls = 1;
      while (bench.turn()) {
        calls++;
        if (calls > 100_000) throw new Error("catchUp spins");
      }
      return calls;
    },
    open: (...requests) => createClient(hub, requests),
  };
  return bench;
}

export interface SeenEvent {
  readonly type: "put" | "delete";
  readonly key: string;
  readonly value: string;
  readonly rev: number;
  readonly prev: string | undefined;
}

/** A response as tests look at it; it went through the wire codec once. */
export interface Seen {
  readonly id: bigint;
  readonly rev: number;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly compact: number;
  readonly reason: string;
  readonly fragment: boolean;
  readonly events: readonly SeenEvent[];
}

export interface Client {
  readonly stream: WatchStream;
  wakes: number;
  create(request: Partial<WatchCreateRequest>): void;
  /** One take. */
  take(maxBytes?: number): Seen[];
  /** Takes until nothing is left. */
  drain(): Seen[];
}

function createClient(hub: WatchHub, requests: readonly Partial<WatchCreateRequest>[]): Client {
  const whole: Seen[] = [];
  const send = joiningParts(WatchResponse, (response) => whole.push(seen(response)));
  const receive = (taken: readonly Outgoing[]): Seen[] => {
    for (const response of taken) {
      const { part, events } = response;
      send(part?.isFirst === false ? WatchResponse.create({ events }) : response, part?.restBytes);
    }
    return whole.splice(0);
  };
  const client: Client = {
    stream: hub.openStream(() => client.wakes++),
    wakes: 0,
    create: (request) => client.stream.create(WatchCreateRequest.create(request)),
    take: (maxBytes = 1 << 20) => receive(client.stream.take(maxBytes)),
    drain() {
      const all: Seen[] = [];
      for (let got = client.stream.take(1 << 20); got.length > 0; got = client.stream.take(1 << 20))
        all.push(...receive(got));
      return all;
    },
  };
  for (const request of requests) client.create(request);
  return client;
}

function seen(response: WatchResponse): Seen {
  const r = decode(WatchResponse, encode(WatchResponse, response));
  return {
    id: r.watchId,
    rev: r.header?.revision ?? -1,
    created: r.created,
    canceled: r.canceled,
    compact: r.compactRevision,
    reason: r.cancelReason,
    fragment: r.fragment,
    events: r.events.map(seenEvent),
  };
}

function seenEvent(bytes: Uint8Array): SeenEvent {
  const event = decode(Event, bytes);
  const kv = decode(KeyValue, event.kv);
  return {
    type: event.type === 0 ? "put" : "delete",
    key: kv.key,
    value: Buffer.from(kv.value).toString(),
    rev: kv.modRevision,
    prev: event.prevKv.length === 0 ? undefined : Buffer.from(decode(KeyValue, event.prevKv).value).toString(),
  };
}

/** A response without events or flags. */
export function empty(id: bigint, rev: number): Seen {
  return { id, rev, created: false, canceled: false, compact: 0, reason: "", fragment: false, events: [] };
}

/** "put a@2" for every event. */
export function brief(responses: readonly Seen[]): string[] {
  return responses.flatMap((r) => r.events.map((e) => `${e.type} ${e.key}@${e.rev}`));
}
