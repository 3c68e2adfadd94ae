import type {
  Command,
  DeleteRangeRequest,
  DeleteRangeResponse,
  KeyValue,
  LeaseGrantRequest,
  PutRequest,
  PutResponse,
  RangeRequest,
  Response,
  TxnOp,
  TxnOpResponse,
  TxnRequest,
  TxnResponse,
} from "../history.ts";
import { ALARM_REFUSAL, ModelAlarms } from "./model-alarms.ts";
import { holds, inRange, ModelStore, range } from "./model-store.ts";

/** One event of a revision, with the pair at the revision before (W-8). */
export interface Change {
  readonly kind: "put" | "delete";
  readonly kv: KeyValue;
  readonly before: KeyValue | undefined;
}

export type Result =
  | { readonly kind: "ok"; readonly response: Response }
  /** If there are several errors, any of them may be returned. */
  | { readonly kind: "refused"; readonly reasons: readonly Refusal[] };

/** The reasons for which apply may refuse a command. Each is a part of the error message. */
export const REFUSAL = {
  ...ALARM_REFUSAL,
  noLease: "requested lease not found",
  leaseExists: "lease already exists",
  noKey: "key not found",
  compacted: "required revision has been compacted",
  future: "required revision is a future revision",
} as const;
type Refusal = (typeof REFUSAL)[keyof typeof REFUSAL];

export interface ModelLease {
  readonly ttlSeconds: number;
  readonly keys: Set<string>;
}

const NOW = Infinity;

const refused = (...reasons: readonly Refusal[]): Result => ({ kind: "refused", reasons });

/**
 * Executes commands as the API defines, one at a time. A cluster must behave like this sequential object. It is written
 * only from the description of the API, simple and slow, without code of the product.
 */
export class Model {
  readonly store = new ModelStore();
  readonly leases = new Map<bigint, ModelLease>();
  readonly #alarms = new ModelAlarms();
  readonly #minTtlSeconds: number;
  #revision = 1;
  /** -1 before the first compaction. */
  #compactRevision = -1;
  #changes: Change[] = [];

  constructor(minTtlSeconds: number) {
    this.#minTtlSeconds = minTtlSeconds;
  }

  get revision(): number {
    return this.#revision;
  }

  execute(command: Command): { readonly result: Result; readonly changes: readonly Change[] } {
    this.#changes = [];
    const result = this.#execute(command);
    const changes = this.#changes;
    if (changes.length > 0) this.#revision++;
    return { result, changes };
  }

  #execute(command: Command): Result {
    const refusal = this.#alarms.refusalOf(command);
    if (refusal !== undefined) return refused(refusal);
    switch (command.kind) {
      case "alarm":
        return {
          kind: "ok",
          response: { kind: "alarm", revision: this.#revision, alarms: this.#alarms.execute(command) },
        };
      case "put": {
        const reasons = this.#refusals([command]);
        return reasons.length === 0 ? { kind: "ok", response: this.#put(command) } : refused(...reasons);
      }
      case "deleteRange":
        return { kind: "ok", response: this.#deleteRange(command) };
      case "txn": {
        const path = choose(this.store, command, NOW);
        const reasons = this.#refusals(flatten(path));
        return reasons.length === 0 ? { kind: "ok", response: this.#txn(path, true) } : refused(...reasons);
      }
      case "compact": {
        if (command.revision <= this.#compactRevision) return refused(REFUSAL.compacted);
        if (command.revision > this.#revision) return refused(REFUSAL.future);
        this.#compactRevision = command.revision;
        return { kind: "ok", response: { kind: "compact", revision: this.#revision } };
      }
      case "leaseGrant":
        return this.#grant(command);
      case "leaseRevoke": {
        const lease = this.leases.get(command.id);
        if (lease === undefined) return refused(REFUSAL.noLease);
        for (const key of [...lease.keys].sort()) this.#deleteKey(key);
        this.leases.delete(command.id);
        return { kind: "ok", response: { kind: "leaseRevoke", revision: this.#headerRevision } };
      }
    }
  }

  #grant({ id, ttlSeconds }: LeaseGrantRequest): Result {
    if (this.leases.has(id)) return refused(REFUSAL.leaseExists);
    const effective = Math.max(ttlSeconds, this.#minTtlSeconds);
    this.leases.set(id, { ttlSeconds: effective, keys: new Set() });
    return { kind: "ok", response: { kind: "leaseGrant", revision: this.#revision, id, ttlSeconds: effective } };
  }

  /** The current revision, or that of the transaction once it has changed something (H-2). */
  get #headerRevision(): number {
    return this.#changes.length > 0 ? this.#revision + 1 : this.#revision;
  }

  /**
   * P-1, P-2, TX-7: checks the chosen path on the state before the transaction. A put that needs the previous pair is
   * also refused if the same transaction deletes that pair before. etcd crashes in that case, and a refusal is the only
   * response without an effect.
   */
  #refusals(ops: readonly PlainOp[]): Refusal[] {
    const reasons: Refusal[] = [];
    for (const [at, op] of ops.entries()) {
      if (op.kind === "put") {
        if (op.lease !== 0n && !this.leases.has(op.lease)) reasons.push(REFUSAL.noLease);
        if ((op.ignoreValue || op.ignoreLease) && !this.#isThere(op.key, ops.slice(0, at))) reasons.push(REFUSAL.noKey);
      } else if (op.kind === "range" && op.revision !== 0) {
        if (op.revision > this.#revision) reasons.push(REFUSAL.future);
        else if (op.revision < this.#compactRevision) reasons.push(REFUSAL.compacted);
      }
    }
    return reasons;
  }

  #isThere(key: string, before: readonly PlainOp[]): boolean {
    if (this.store.get(key, this.#revision) === undefined) return false;
    const last = before.findLast(
      (op) => (op.kind === "put" && op.key === key) || (op.kind === "deleteRange" && inRange(key, op.key, op.rangeEnd)),
    );
    return last?.kind !== "deleteRange";
  }

  #txn(path: Path, isOutermost: boolean): TxnResponse {
    const responses = path.ops.map((op): TxnOpResponse => {
      if (op.kind === "put") return this.#put(op);
      if (op.kind === "deleteRange") return this.#deleteRange(op);
      if (op.kind === "path") return this.#txn(op, false);
      return range(this.store, op, op.revision > 0 ? op.revision : NOW, this.#headerRevision);
    });
    // The header of a nested transaction is empty (G-5).
    return { kind: "txn", revision: isOutermost ? this.#headerRevision : 0, succeeded: path.succeeded, responses };
  }

  #put(request: PutRequest): PutResponse {
    const { key } = request;
    const now = this.store.get(key, NOW);
    // The put of a new key has no previous pair, even if the same transaction deletes the key before (W-8).
    const before = now === undefined ? undefined : this.store.get(key, this.#revision);
    const value = request.ignoreValue ? (now?.value ?? "") : request.value;
    const lease = request.ignoreLease ? (now?.lease ?? 0n) : request.lease;
    if (now !== undefined) this.leases.get(now.lease)?.keys.delete(key);
    const kv = this.store.put(key, value, lease, this.#revision + 1);
    this.leases.get(lease)?.keys.add(key);
    this.#changes.push({ kind: "put", kv, before });
    return { kind: "put", revision: this.#revision + 1, prevKv: request.prevKv ? now : undefined };
  }

  #deleteRange(request: DeleteRangeRequest): DeleteRangeResponse {
    const pairs = this.store.pairs(request.key, request.rangeEnd, NOW);
    for (const { key } of pairs) this.#deleteKey(key);
    return {
      kind: "deleteRange",
      revision: this.#headerRevision,
      deleted: pairs.length,
      prevKvs: request.prevKv ? pairs : [],
    };
  }

  #deleteKey(key: string): void {
    const now = this.store.get(key, NOW);
    if (now === undefined) throw new Error("the model deletes what is not there");
    this.leases.get(now.lease)?.keys.delete(key);
    const before = this.store.get(key, this.#revision);
    this.#changes.push({ kind: "delete", kv: this.store.delete(key, this.#revision + 1), before });
  }
}

/** TX-2: the state before the transaction decides which branches are taken, on all levels. */
interface Path {
  readonly kind: "path";
  readonly succeeded: boolean;
  readonly ops: readonly (PlainOp | Path)[];
}

type PlainOp = Exclude<TxnOp, TxnRequest>;

function flatten({ ops }: Path): PlainOp[] {
  return ops.flatMap((op) => (op.kind === "path" ? flatten(op) : [op]));
}

function choose(store: ModelStore, txn: TxnRequest, revision: number): Path {
  const succeeded = txn.compare.every((compare) => holds(store, compare, revision));
  const ops = (succeeded ? txn.success : txn.failure).map((op) =>
    op.kind === "txn" ? choose(store, op, revision) : op,
  );
  return { kind: "path", succeeded, ops };
}

/** Whether both branches have only ranges (TX-11). */
export function isReadTxn(txn: TxnRequest): boolean {
  return [...txn.success, ...txn.failure].every((op) => op.kind === "range");
}

export function hasOnlyConditions(txn: Record<"compare" | "success" | "failure", readonly unknown[]>): boolean {
  return txn.compare.length > 0 && txn.success.length === 0 && txn.failure.length === 0;
}

/** Whether the transaction need not be linearizable (TX-11). An empty one need not. */
export function isSerializableTxn(txn: TxnRequest): boolean {
  if (hasOnlyConditions(txn)) return false;
  return [...txn.success, ...txn.failure].every((op) => op.kind === "range" && op.serializable);
}

/** The response of a read-only transaction when `revision` is the current one. */
export function readTxn(
  store: ModelStore,
  txn: TxnRequest,
  revision: number,
): { readonly response: TxnResponse; readonly ranges: readonly RangeRequest[] } {
  const path = choose(store, txn, revision);
  const ranges = path.ops.filter((op) => op.kind === "range");
  const responses = ranges.map((op) => range(store, op, op.revision > 0 ? op.revision : revision, revision));
  return { response: { kind: "txn", revision, succeeded: path.succeeded, responses }, ranges };
}

/** See L-1. */
export function minTtlSeconds(facts: { readonly electionMs: number; readonly heartbeatMs: number }): number {
  const electionTicks = Math.floor(facts.electionMs / facts.heartbeatMs);
  return Math.ceil((Math.floor((3 * electionTicks) / 2) * facts.heartbeatMs) / 1000);
}
