/** What the three kinds of clients have in common. Each uses one key, watches it, and holds a lease. */

/** The deadline of each call. It is the default of etcdctl, because etcd's Go client has none. */
export const TIMEOUT_MS = 5_000;

export interface ClientSettings {
  readonly endpoints: readonly string[];
  /** Undefined without TLS. */
  readonly authorityFile: string | undefined;
  /** The watch and the renewals begin at this endpoint, which leads to the member with the id `homeId`. */
  readonly home: number;
  readonly homeId: string;
  readonly key: string;
  readonly ttlSeconds: number;
  /** Turns on the setting with which the client notices a member that sends nothing. */
  readonly detectsSilence: boolean;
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

export interface Listener {
  onChange(pair: Pair): void;
  /** The client has given up its watch or its lease. */
  onLoss(what: "watch" | "lease", reason: string): void;
}

/** A transaction has one put, and no condition. */
export type CallKind = "put" | "txn" | "get";

export interface Client {
  readonly lease: string;
  call(kind: CallKind, value: string): Promise<Answer>;
}
