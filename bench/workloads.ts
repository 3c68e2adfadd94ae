/** The workloads, and the targets of Quorate compared with etcd. */
import type { Bulk } from "./bulk-load.ts";

export type Shape =
  | {
      readonly kind: "calls";
      readonly calls: "put" | "range";
      readonly connections: number;
      readonly clientsPerConnection: number;
    }
  | { readonly kind: "list-keys"; readonly keys: number; readonly valueBytes: number }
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

/** Single puts and reads choose from this number of keys, which all exist from the start. */
export const CALL_KEYS = 10_000;
export const VALUE_BYTES = 256;
/** The p99 must not be above that of etcd. */
const NOT_ABOVE = 1;

const client1 = { connections: 1, clientsPerConnection: 1 } as const;
const clients1000 = { connections: 50, clientsPerConnection: 20 } as const;

export const workloads: readonly Workload[] = [
  {
    name: "put-1",
    about: "put, 1 client",
    operation: "put",
    shape: { kind: "calls", calls: "put", ...client1 },
    targets: { throughput: 1.1, p99: NOT_ABOVE, cpu: 0.7 },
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
    name: "list-keys",
    about: "only the keys of 10,000 objects of 2 KiB, 1 client; another client reads one key",
    operation: "range of all",
    shape: { kind: "list-keys", keys: 10_000, valueBytes: 2_048 },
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
