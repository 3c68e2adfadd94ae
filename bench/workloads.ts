/** The workloads, and the targets of Quorate compared with etcd. */
import type { Bulk } from "./bulk-load.ts";

export type Shape =
  | {
      readonly kind: "calls";
      readonly calls: "put" | "txn" | "range" | "mixed";
      readonly connections: number;
      readonly clientsPerConnection: number;
      readonly serializable?: boolean;
      /** Each client waits so long after a response. */
      readonly pauseMs?: number;
    }
  | {
      readonly kind: "watch";
      readonly connections: number;
      readonly watchers: number;
      readonly putsAtATime: number;
    }
  | { readonly kind: "keep-alive"; readonly connections: number; readonly streamsPerConnection: number }
  | {
      readonly kind: "big-range";
      readonly keys: number;
      /** If it is not the general one. */
      readonly valueBytes?: number;
      /** Without it, all keys are in one response. */
      readonly pageKeys?: number;
      readonly keysOnly?: boolean;
    }
  | {
      readonly kind: "bulk";
      readonly bulk: Bulk;
      /** Revisions, leases or watches. */
      readonly size: number;
    }
  | {
      readonly kind: "kubernetes";
      readonly pods: number;
      /** Objects that say that a node is alive. */
      readonly leases: number;
      readonly connections: number;
      readonly clientsPerConnection: number;
    }
  | {
      /** Each key is put once, without a warm-up, by clients that connect to a new cluster. */
      readonly kind: "fill";
      readonly keys: number;
      readonly connections: number;
      readonly clientsPerConnection: number;
    };

/** The value of Quorate divided by that of etcd. */
export interface Targets {
  readonly throughput?: number;
  readonly p99?: number;
  readonly cpu?: number;
  readonly memory?: number;
}

export interface Workload {
  readonly name: string;
  readonly about: string;
  /** The definition of one operation. */
  readonly operation: string;
  readonly shape: Shape;
  readonly targets: Targets;
}

/** Single puts, reads and transactions choose from this number of keys, which all exist from the start. */
export const CALL_KEYS = 10_000;
export const VALUE_BYTES = 256;
/** The p99 must not be above that of etcd. */
const NOT_ABOVE = 1;

const client1 = { connections: 1, clientsPerConnection: 1 } as const;
const clients100 = { connections: 10, clientsPerConnection: 10 } as const;
const clients1000 = { connections: 50, clientsPerConnection: 20 } as const;
/** As Kubernetes lists its pods. */
const objects = { keys: 10_000, valueBytes: 2_048 } as const;

export const workloads: readonly Workload[] = [
  {
    name: "put-1",
    about: "put, 1 client",
    operation: "put",
    shape: { kind: "calls", calls: "put", ...client1 },
    targets: { throughput: 1.1, p99: NOT_ABOVE, cpu: 0.7 },
  },
  {
    name: "put-quiet",
    about: "put, 1 client that pauses for 10 ms after each response",
    operation: "put",
    shape: { kind: "calls", calls: "put", ...client1, pauseMs: 10 },
    targets: { p99: NOT_ABOVE },
  },
  {
    name: "put-first",
    about: "the first 1,000 puts of new members, 1 client; the memory is that of idle members",
    operation: "put",
    shape: { kind: "fill", keys: 1_000, ...client1 },
    targets: { throughput: 1, memory: 1.6 },
  },
  {
    name: "put-100",
    about: "put, 100 clients (10 connections x 10 streams)",
    operation: "put",
    shape: { kind: "calls", calls: "put", ...clients100 },
    targets: { throughput: 2, p99: NOT_ABOVE, cpu: 0.5 },
  },
  {
    name: "put-1000",
    about: "put, 1,000 clients (50 connections x 20 streams)",
    operation: "put",
    shape: { kind: "calls", calls: "put", ...clients1000 },
    targets: { throughput: 2.2, p99: NOT_ABOVE, cpu: 0.5 },
  },
  {
    name: "range-lin",
    about: "range of one key, linearizable, 1,000 clients",
    operation: "range",
    shape: { kind: "calls", calls: "range", ...clients1000 },
    targets: { throughput: 2.5, p99: NOT_ABOVE, cpu: 0.4 },
  },
  {
    name: "range-ser",
    about: "range of one key, serializable, 1,000 clients",
    operation: "range",
    shape: { kind: "calls", calls: "range", serializable: true, ...clients1000 },
    targets: { throughput: 2.5, p99: NOT_ABOVE, cpu: 0.4 },
  },
  {
    name: "txn",
    about: "transaction of one comparison and one put, 1,000 clients",
    operation: "txn",
    shape: { kind: "calls", calls: "txn", ...clients1000 },
    targets: { throughput: 2, p99: NOT_ABOVE, cpu: 0.5 },
  },
  {
    name: "mixed",
    about: "80 % linearizable ranges, 20 % puts, 1,000 clients",
    operation: "call",
    shape: { kind: "calls", calls: "mixed", ...clients1000 },
    targets: {},
  },
  {
    name: "watch",
    about: "1,000 watchers of one key on 10 streams, 8 puts at a time",
    operation: "event",
    shape: { kind: "watch", connections: 10, watchers: 1_000, putsAtATime: 8 },
    targets: { throughput: 2, p99: NOT_ABOVE, cpu: 0.5 },
  },
  {
    name: "watch-64",
    about: "1,000 watchers of one key on 10 streams, 64 puts at a time",
    operation: "event",
    shape: { kind: "watch", connections: 10, watchers: 1_000, putsAtATime: 64 },
    targets: { throughput: 2, p99: NOT_ABOVE, cpu: 0.5 },
  },
  {
    name: "keep-alive",
    about: "lease keep-alive, 1,000 streams on 10 connections",
    operation: "renewal",
    shape: { kind: "keep-alive", connections: 10, streamsPerConnection: 100 },
    targets: { throughput: 2, p99: NOT_ABOVE, cpu: 0.5 },
  },
  {
    name: "big-range",
    about: "range of 100,000 keys, 1 client; another client reads one key 200 times a second",
    operation: "range of all",
    shape: { kind: "big-range", keys: 100_000 },
    targets: { throughput: 1 },
  },
  {
    name: "list",
    about: "range of 10,000 objects of 2 KiB, 1 client; another client as above",
    operation: "range of all",
    shape: { kind: "big-range", ...objects },
    targets: { throughput: 1 },
  },
  {
    name: "list-pages",
    about: "the same objects in ranges of 500 at one revision",
    operation: "list of all",
    shape: { kind: "big-range", ...objects, pageKeys: 500 },
    targets: { throughput: 1 },
  },
  {
    name: "list-keys",
    about: "only the keys of 10,000 objects of 2 KiB, 1 client; another client reads one key",
    operation: "range of all",
    shape: { kind: "big-range", ...objects, keysOnly: true },
    targets: { throughput: 1.2 },
  },
  {
    name: "bulk-compaction",
    about: "compactions of 20,000 revisions; meanwhile another client reads or puts one key 200 times a second",
    operation: "compaction",
    shape: { kind: "bulk", bulk: "compaction", size: 20_000 },
    targets: {},
  },
  {
    name: "bulk-leases",
    about: "2,000 leases with a key each that expire at the same time; another client as above",
    operation: "expired lease",
    shape: { kind: "bulk", bulk: "leases", size: 2_000 },
    targets: {},
  },
  {
    name: "bulk-watches",
    about: "10,000 watches of different keys that start at the first revision; another client as above",
    operation: "event",
    shape: { kind: "bulk", bulk: "watches", size: 10_000 },
    targets: {},
  },
  {
    name: "kubernetes",
    about: "requests of a Kubernetes API server, 40 clients; another client lists 5,000 pods twice a second",
    operation: "request",
    shape: { kind: "kubernetes", pods: 5_000, leases: 500, connections: 4, clientsPerConnection: 10 },
    targets: {},
  },
];

/** Used with --memory. */
export const memoryWorkload: Workload = {
  name: "memory",
  about: "resident memory with 1,000,000 keys",
  operation: "put",
  shape: { kind: "fill", keys: 1_000_000, ...clients1000 },
  targets: { memory: 1.3 },
};
