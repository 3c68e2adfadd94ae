import { append } from "../collections.ts";
import {
  type Compare,
  type DeleteRangeRequest,
  type History,
  type KeyValue,
  type Operation,
  type PutRequest,
  seqOf,
  type TxnOp,
  type TxnOpResponse,
  type TxnRequest,
} from "../history.ts";
import { isReadTxn, isSerializableTxn } from "./model.ts";
import { hasRevisionFilter, inRange } from "./model-store.ts";

/** The state of one key for the general checker. Revisions are omitted intentionally. */
export interface KeyState {
  readonly value: string;
  readonly version: number;
  readonly lease: bigint;
}

/**
 * The state that an operation requires of a key, and its change. `expect` null means that the key does not exist.
 * Missing fields are not required.
 */
export interface KeyEffect {
  readonly expect?: { readonly state: Partial<KeyState> | "present" | null; readonly isMet: boolean };
  readonly write?:
    | { readonly kind: "put"; readonly value: string | undefined; readonly lease: bigint | undefined }
    | { readonly kind: "delete" };
}

/** One operation from the view of one key: one of the alternatives, each a sequence of atomic steps. */
export interface KeyOperation {
  readonly invoked: number;
  /** Infinity if the outcome is unknown. The operation may then not have happened. */
  readonly returned: number;
  readonly alternatives: readonly (readonly KeyEffect[])[];
  readonly source: Operation;
}

/** A read of more keys says little about each of them, and takes much time. */
const MAX_KEYS_OF_READ = 8;

/**
 * Splits the history of the clients by key. If the whole history is linearizable, so is the part of each key. An
 * operation on several keys has a part for each. Uses only observations of clients, without the log, revisions or
 * statements of members.
 */
export function keyHistories(history: History): ReadonlyMap<string, readonly KeyOperation[]> {
  const keys = [...writtenKeys(history)].sort();
  const found = new Map<string, KeyOperation[]>(keys.map((key) => [key, []]));
  const within = (from: string, end: string): readonly string[] =>
    end === "" ? (found.has(from) ? [from] : []) : keys.filter((key) => inRange(key, from, end));

  for (const operation of history.operations) {
    for (const [key, alternatives] of effectsOf(operation, within)) {
      found.get(key)?.push({
        invoked: operation.invoked.seq,
        returned: operation.outcome.kind === "ok" ? seqOf(operation.returned) : Infinity,
        alternatives,
        source: operation,
      });
    }
  }
  return found;
}

function writtenKeys({ operations }: History): Set<string> {
  const keys = new Set<string>();
  const add = (op: TxnOp): void => {
    if (op.kind === "put") keys.add(op.key);
    else if (op.kind === "txn") for (const inner of [...op.success, ...op.failure]) add(inner);
  };
  for (const { request } of operations) if (request.kind === "put" || request.kind === "txn") add(request);
  return keys;
}

type Within = (from: string, end: string) => readonly string[];
type Effects = Map<string, KeyEffect[]>;
type Alternatives = readonly (readonly KeyEffect[])[];

const NOTHING: ReadonlyMap<string, Alternatives> = new Map();

/** The alternatives for each key. Empty if the operation says nothing about any key. */
function effectsOf({ request, outcome }: Operation, within: Within): ReadonlyMap<string, Alternatives> {
  if (outcome.kind === "refused") return NOTHING;
  const response = outcome.kind === "ok" ? outcome.response : undefined;
  switch (request.kind) {
    case "range":
    case "put":
    case "deleteRange":
      if (request.kind === "range" && request.serializable) return NOTHING;
      if (response === undefined) return alternativesOf([effectsOfBranch([request], undefined, within)]);
      if (response.kind !== request.kind) return NOTHING;
      return alternativesOf([effectsOfBranch([request], [response], within)]);
    case "txn": {
      if (isReadTxn(request) && (response === undefined || isSerializableTxn(request))) return NOTHING;
      if (response === undefined) {
        return alternativesOf(paths(request).map((ops) => effectsOfBranch(ops, undefined, within)));
      }
      if (response.kind !== "txn") return NOTHING;
      const ops = response.succeeded ? request.success : request.failure;
      const compares = comparesOf(request.compare, response.succeeded);
      return alternativesOf([effectsOfBranch(ops, response.responses, within, compares)]);
    }
    default:
      return NOTHING;
  }
}

/** All possible operations of a transaction whose branches are unknown, without nesting. */
function paths(txn: TxnRequest): readonly (readonly TxnOp[])[] {
  return [txn.success, txn.failure].flatMap((branch) => {
    let found: readonly (readonly TxnOp[])[] = [[]];
    for (const op of branch) {
      const ways = op.kind === "txn" ? paths(op) : [[op]];
      found = found.flatMap((before) => ways.map((way) => [...before, ...way]));
    }
    return found;
  });
}

/** If one alternative does not affect a key, the key gets an alternative without an effect. */
function alternativesOf(branches: readonly Effects[]): ReadonlyMap<string, Alternatives> {
  const keys = new Set(branches.flatMap((effects) => [...effects.keys()]));
  return new Map([...keys].map((key) => [key, branches.map((effects) => effects.get(key) ?? [])]));
}

/** The result of a single comparison says something in both cases. That of several ones only does if all were true. */
function comparesOf(compares: readonly Compare[], succeeded: boolean): Effects {
  const effects: Effects = new Map();
  if (!succeeded && compares.length !== 1) return effects;
  for (const { key, rangeEnd, result, target } of compares) {
    if (rangeEnd !== "" || result !== "equal") continue;
    // A version or revision of zero means that the key does not exist. Other revisions have no meaning here.
    if (target.value === 0) append(effects, key, { expect: { state: null, isMet: succeeded } });
    else if (target.kind !== "createRevision" && target.kind !== "modRevision" && target.value !== 0n) {
      append(effects, key, { expect: { state: { [target.kind]: target.value }, isMet: succeeded } });
    }
  }
  return effects;
}

function effectsOfBranch(
  ops: readonly TxnOp[],
  responses: readonly TxnOpResponse[] | undefined,
  within: Within,
  effects: Effects = new Map(),
): Effects {
  for (const [at, op] of ops.entries()) addOp(effects, op, responses?.[at], within);
  return effects;
}

function stateOf(kv: KeyValue): KeyState {
  return { value: kv.value, version: kv.version, lease: kv.lease };
}

function addOp(effects: Effects, op: TxnOp, response: TxnOpResponse | undefined, within: Within): void {
  switch (op.kind) {
    case "put":
      append(effects, op.key, putEffect(op, response));
      break;
    case "deleteRange":
      for (const key of within(op.key, op.rangeEnd)) append(effects, key, deleteEffect(op, response, key));
      break;
    case "range": {
      if (response?.kind !== "range" || op.revision !== 0 || op.countOnly || response.more) return;
      if (hasRevisionFilter(op)) return;
      const keys = within(op.key, op.rangeEnd);
      if (keys.length > MAX_KEYS_OF_READ) return;
      for (const key of keys)
        append(effects, key, { expect: { state: found(response.kvs, key, op.keysOnly), isMet: true } });
      break;
    }
    case "txn":
      // The transaction has a response. Without one, its paths were used.
      if (response?.kind === "txn") {
        effectsOfBranch(response.succeeded ? op.success : op.failure, response.responses, within, effects);
      }
      break;
  }
}

function found(kvs: readonly KeyValue[], key: string, keysOnly: boolean): Partial<KeyState> | null {
  const kv = kvs.find((candidate) => candidate.key === key);
  if (kv === undefined) return null;
  return keysOnly ? { version: kv.version, lease: kv.lease } : stateOf(kv);
}

function putEffect(op: PutRequest, response: TxnOpResponse | undefined): KeyEffect {
  const write = {
    kind: "put" as const,
    value: op.ignoreValue ? undefined : op.value,
    lease: op.ignoreLease ? undefined : op.lease,
  };
  if (response?.kind !== "put" || !op.prevKv) return { write };
  return { write, expect: { state: response.prevKv === undefined ? null : stateOf(response.prevKv), isMet: true } };
}

function deleteEffect(op: DeleteRangeRequest, response: TxnOpResponse | undefined, key: string): KeyEffect {
  const write = { kind: "delete" as const };
  if (response?.kind !== "deleteRange") return { write };
  if (op.prevKv) return { write, expect: { state: found(response.prevKvs, key, false), isMet: true } };
  if (response.deleted === 0) return { write, expect: { state: null, isMet: true } };
  return op.rangeEnd === "" ? { write, expect: { state: "present", isMet: true } } : { write };
}
