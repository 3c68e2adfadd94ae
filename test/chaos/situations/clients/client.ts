/** What all kinds of clients have in common. Each user writes and reads one key, has two watches, and holds a lease. */

/** The usual deadline of a call. It is the default of etcdctl, because etcd's Go client has none. */
export const TIMEOUT_MS = 5_000;

export type ClientKind = "Go" | "library" | "jetcd" | "etcd3" | "etcd3gw" | "Patroni";

/** A client has the address of one member, the addresses of all members, or the address of a balancer. */
export type Route = "one" | "all" | "balancer";

/** The routes that each kind supports. */
export const ROUTES: Record<ClientKind, readonly Route[]> = {
  Go: ["one", "all", "balancer"],
  library: ["one", "all", "balancer"],
  jetcd: ["one", "all", "balancer"],
  etcd3: ["one", "balancer"],
  etcd3gw: ["one", "balancer"],
  Patroni: ["one", "all", "balancer"],
};

/** A kind without a history uses neither key, and reports no changes. Its answers say only that the call has succeeded. */
export const KINDS: Record<ClientKind, { readonly hasHistory: boolean }> = {
  Go: { hasHistory: true },
  library: { hasHistory: true },
  jetcd: { hasHistory: true },
  etcd3: { hasHistory: true },
  etcd3gw: { hasHistory: true },
  Patroni: { hasHistory: false },
};

export interface ClientSettings {
  /** URLs, such as https://10.0.0.1:2379. */
  readonly endpoints: readonly string[];
  /** The watches and the renewals begin at the endpoint with this index. */
  readonly home: number;
  /** The decimal id of the member at `home`. A client with one endpoint ignores it. */
  readonly homeId: string;
  /** Undefined without TLS. */
  readonly authorityFile: string | undefined;
  /** The busy key, which the calls write and read. */
  readonly key: string;
  /** The client only watches this key. */
  readonly quietKey: string;
  /** Patroni ignores this time and the next, and keeps its defaults. */
  readonly ttlSeconds: number;
  readonly timeoutMs: number;
}

export interface Pair {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
}

export interface Answer {
  readonly revision: number;
  readonly pairs?: readonly Pair[];
}

export type WatchName = "busy" | "quiet";
export type Loss = "busy watch" | "quiet watch" | "lease";

export interface Listener {
  onChange(watch: WatchName, pair: Pair): void;
  /** The client has given up a watch or its lease. */
  onLoss(what: Loss, reason: string): void;
}

/** A transaction has one put, and no condition. */
export type CallKind = "put" | "txn" | "get";

export interface Client {
  /** The decimal id. */
  readonly lease: string;
  /** Calls may overlap. The error has `mayBeApplied: false` if the client promises that the call has had no effect. */
  call(kind: CallKind, value: string): Promise<Answer>;
}
