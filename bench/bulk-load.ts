/**
 * Bulk operations, again and again: a compaction, the expiry of many leases, or watches that start in the past. Another client
 * sends single requests meanwhile. Only those count that are due during a bulk operation, not while it is prepared.
 */
import { decode, encode } from "../proto/codec.ts";
import * as pb from "../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../proto/generated/mvccpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { call } from "./call.ts";
import { fill } from "./closed-loop.ts";
import type { Connection } from "./connection.ts";
import { AFTER_FAILURE_MS, inTime, type Load, MAX_FAULTS } from "./load.ts";
import { Meter, nowUs } from "./meter.ts";
import { questionsOf } from "./questions.ts";
import { startTimedCalls } from "./timed-calls.ts";
import { keyOf, problemOf } from "./values.ts";

export type Bulk = "compaction" | "leases" | "watches";

export interface BulkOptions {
  readonly connections: readonly [Connection, ...Connection[]];
  readonly other: Connection;
  readonly bulk: Bulk;
  /** The number of revisions that are compacted, of leases, or of watches. */
  readonly size: number;
  readonly valueBytes: number;
}

interface Operation extends BulkOptions {
  readonly meter: Meter;
  /** Called when the preparation has ended and the bulk operation begins. */
  readonly begins: () => void;
  readonly isStopped: () => boolean;
}

const operations: Readonly<Record<Bulk, (operation: Operation) => Promise<void>>> = {
  compaction: compactHistory,
  leases: expireLeases,
  watches: watchHistory,
};

/** The events that each watch gets from the history. */
const EVENTS_PER_KEY = 3;
/** The shortest time-to-live that etcd allows with its default election timeout. */
const TTL_SECONDS = 2;
const LEASED_PREFIX = "leased/";
const LEASED_END = "leased0";
/** Requests that prepare an operation, on each connection at a time. */
const AT_A_TIME = 20;

/** Resolves when the load runs. */
export async function startBulk(options: BulkOptions): Promise<Load> {
  const { connections, other, bulk, size, valueBytes } = options;
  const meter = new Meter();
  let isStopped = false;
  let isRunning = false;
  for (let i = 0; i < EVENTS_PER_KEY; i++) await fill(connections, size, valueBytes);
  const ask = questionsOf({ kind: "mixed", keys: size, valueBytes }, EVENTS_PER_KEY * size);
  const others = startTimedCalls(other, ask, meter, () => isRunning);
  const operation: Operation = {
    ...options,
    meter,
    begins: () => {
      isRunning = true;
    },
    isStopped: () => isStopped,
  };
  const run = async (): Promise<void> => {
    while (!isStopped && meter.faultCount < MAX_FAULTS && connections[0].failure === undefined) {
      try {
        await operations[bulk](operation);
      } catch (error) {
        meter.failed(error instanceof Error ? error.message : String(error), "");
        await new Promise((resolve) => setTimeout(resolve, AFTER_FAILURE_MS));
      }
      isRunning = false;
    }
  };
  let isOver = false;
  void run().finally(() => {
    isOver = true;
  });
  return {
    meter,
    async stop() {
      isStopped = true;
      others.stop();
      if (!(await inTime(() => isOver && others.open === 0))) meter.failed("no answer in time", "");
    },
  };
}

/** Puts each key once, and then drops the earlier revisions. The latency is that of the compaction. */
async function compactHistory({ connections, size, valueBytes, meter, begins }: Operation): Promise<void> {
  await fill(connections, size, valueBytes);
  const revision = await currentRevision(connections[0]);
  begins();
  const startedUs = nowUs();
  await call(connections[0], rpcs.KVCompact.path, encode(pb.CompactionRequest, { revision, physical: true }));
  meter.latency.record(nowUs() - startedUs);
}

/** All leases expire at about the same time, each with a key. The latency is the time from then until the key is deleted. */
async function expireLeases({ connections, size, meter, begins }: Operation): Promise<void> {
  let dueUs = 0;
  const deleted = new Set<string>();
  let problem: string | undefined;
  const watch = openWatch(connections[0], ({ events }, atUs) => {
    for (const event of events) {
      const { type, kv } = decode(mvccpb.Event, event);
      if (type !== mvccpb.EventEventType.DELETE) continue;
      const { key } = decode(mvccpb.KeyValue, kv);
      if (deleted.has(key) || dueUs === 0) problem = `${key} is deleted ${dueUs === 0 ? "too early" : "twice"}`;
      deleted.add(key);
      meter.latency.record(atUs - dueUs);
    }
  });
  try {
    watch.create({ key: LEASED_PREFIX, rangeEnd: LEASED_END });
    const grantedUs = nowUs();
    const isSoon = (): boolean => nowUs() - grantedUs < (TTL_SECONDS * 1e6) / 2;
    let leases = 0;
    await each(connections, size, async (connection, i) => {
      // All leases must exist before the first one expires.
      if (!isSoon()) return;
      const body = await call(
        connection,
        rpcs.LeaseLeaseGrant.path,
        encode(pb.LeaseGrantRequest, { ID: 0n, TTL: TTL_SECONDS }),
      );
      const { ID: lease } = decode(pb.LeaseGrantResponse, body);
      const put = pb.PutRequest.create({ key: `${LEASED_PREFIX}${i}`, lease });
      await call(connection, rpcs.KVPut.path, encode(pb.PutRequest, put));
      leases++;
    });
    dueUs = grantedUs + TTL_SECONDS * 1e6;
    await inTime(() => nowUs() >= dueUs);
    begins();
    const isOver = (): boolean => deleted.size >= leases || watch.failure() !== undefined || problem !== undefined;
    // Also after a stop, because the next load on these servers would see the remaining leases expire.
    if (!(await inTime(isOver))) throw new Error(`${deleted.size} of ${leases} leases expired`);
    if (problem !== undefined) meter.problem(problem);
    if (watch.failure() !== undefined) throw new Error(watch.failure());
  } finally {
    watch.end();
  }
}

/** Each watch has a key of its own and starts at the first revision. The latency of an event counts from the first request. */
async function watchHistory({ connections, size, valueBytes, meter, begins, isStopped }: Operation): Promise<void> {
  const wanted = EVENTS_PER_KEY * size;
  const seen = new Uint8Array(size);
  let received = 0;
  let problem: string | undefined;
  let startedUs = 0;
  const take = ({ watchId, events }: pb.WatchResponse, atUs: number): void => {
    const key = Number(watchId) - 1;
    for (const event of events) {
      // The other client puts new values, which are events too.
      if ((seen[key] as number) >= EVENTS_PER_KEY) return;
      const { kv } = decode(mvccpb.Event, event);
      const pair = decode(mvccpb.KeyValue, kv);
      seen[key] = (seen[key] as number) + 1;
      received++;
      meter.latency.record(atUs - startedUs);
      if (pair.version !== seen[key]) problem = `${pair.key} has version ${pair.version} in event ${seen[key]}`;
      else if (received % CHECK_EVERY === 0) problem ??= problemOf(pair.value, key, valueBytes);
    }
  };
  const watches = connections.map((connection) => openWatch(connection, take));
  try {
    begins();
    startedUs = nowUs();
    for (let i = 0; i < size; i++) {
      watches[i % watches.length]?.create({ key: keyOf(i), startRevision: 1, watchId: BigInt(i + 1) });
    }
    const failure = (): string | undefined =>
      watches.map((watch) => watch.failure()).find((text) => text !== undefined);
    const isOver = (): boolean => received === wanted || failure() !== undefined || problem !== undefined;
    if (!(await inTime(() => isOver() || isStopped()))) throw new Error(`${received} of ${wanted} events arrived`);
    if (problem !== undefined) meter.problem(problem);
    const text = failure();
    if (text !== undefined) throw new Error(text);
  } finally {
    for (const watch of watches) watch.end();
  }
}

const CHECK_EVERY = 16;

interface Watch {
  create(request: Partial<pb.WatchCreateRequest>): void;
  /** The reason for which the stream or one of its watches has ended. */
  failure(): string | undefined;
  end(): void;
}

function openWatch(connection: Connection, take: (response: pb.WatchResponse, atUs: number) => void): Watch {
  let failure: string | undefined;
  const id = connection.stream(rpcs.WatchWatch.path, {
    message(bytes, start, end, atUs) {
      const response = decode(pb.WatchResponse, bytes.subarray(start, end));
      if (response.canceled) failure = `a watch was canceled: ${response.cancelReason}`;
      take(response, atUs);
    },
    ended(status, detail) {
      failure = `a watch ended with ${status} ${detail}`;
    },
  });
  return {
    create(request) {
      const value = pb.WatchCreateRequest.create(request);
      const message = encode(pb.WatchRequest, { requestUnion: { kind: "createRequest", value } });
      if (id !== undefined) connection.send(id, message);
    },
    failure: () => failure,
    end() {
      if (id !== undefined) connection.cancel(id);
    },
  };
}

async function currentRevision(connection: Connection): Promise<number> {
  const body = await call(
    connection,
    rpcs.KVRange.path,
    encode(pb.RangeRequest, pb.RangeRequest.create({ key: keyOf(0) })),
  );
  return decode(pb.RangeResponse, body).header?.revision ?? 0;
}

/** Runs `work` for each number below `count`, some of them at a time. */
async function each(
  connections: readonly Connection[],
  count: number,
  work: (connection: Connection, i: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const worker = async (connection: Connection): Promise<void> => {
    while (next < count) await work(connection, next++);
  };
  await Promise.all(Array.from({ length: AT_A_TIME }, () => connections.map(worker)).flat());
}
