import type { Compare } from "../../proto/generated/etcdserverpb.ts";
import type { KeyContext } from "./key-context.ts";
import type { Key, KeyRange, WireRange } from "./key-range.ts";
import { encodeOperand } from "./value-codec.ts";

const OPERATORS = { "=": 0, ">": 1, "<": 2, "!=": 3 } as const;
const NUMBERS = { version: 0, createRevision: 1, modRevision: 2 } as const;
const VALUE = 3;
const LEASE = 4;

type Operator = keyof typeof OPERATORS;

/** A condition of a transaction. On a range of keys, it must hold for each of them. */
export interface Condition<Value> {
  readonly range: Key | KeyRange;
  readonly operator: Operator;
  readonly operand:
    | { readonly kind: keyof typeof NUMBERS; readonly value: number }
    | { readonly kind: "value"; readonly value: Value }
    | { readonly kind: "lease"; readonly value: bigint };
  /** @internal The range as the cluster stores it, so that the guard of a lock means the same in every namespace. */
  readonly stored?: WireRange;
}

/** A condition for a transaction, which holds if the key exists. */
export function exists(key: Key): Condition<never> {
  return { range: key, operator: ">", operand: { kind: "createRevision", value: 0 } };
}

/** A condition for a transaction, which holds if the key does not exist. */
export function isMissing(key: Key): Condition<never> {
  return { range: key, operator: "=", operand: { kind: "createRevision", value: 0 } };
}

/** The key has not changed since a pair with this `modRevision` was read. */
export function isUnchanged(key: Key, modRevision: number): Condition<never> {
  return { range: key, operator: "=", operand: { kind: "modRevision", value: modRevision } };
}

/** Compares a key's create revision, mod revision or version. All three are 0 for a missing key. */
export function compare(
  range: Key | KeyRange,
  kind: keyof typeof NUMBERS,
  operator: Operator,
  value: number,
): Condition<never> {
  return { range, operator, operand: { kind, value } };
}

/** Compares the bytes of the value. A missing key fulfils no such condition. */
export function compareValue<Value>(range: Key | KeyRange, operator: Operator, value: Value): Condition<Value> {
  return { range, operator, operand: { kind: "value", value } };
}

/** Compares the lease of the key; 0n is none. */
export function compareLease(range: Key | KeyRange, operator: Operator, value: bigint): Condition<never> {
  return { range, operator, operand: { kind: "lease", value } };
}

export function compareOf<Value>(condition: Condition<Value>, context: KeyContext<Value>): Compare {
  const { range, operator, operand } = condition;
  const shared = { ...(condition.stored ?? context.prefix.range(range)), result: OPERATORS[operator] };
  switch (operand.kind) {
    case "value":
      return {
        ...shared,
        target: VALUE,
        targetUnion: { kind: "value", value: encodeOperand(context.codec, operand.value) },
      };
    case "lease":
      return { ...shared, target: LEASE, targetUnion: operand };
    default:
      return { ...shared, target: NUMBERS[operand.kind], targetUnion: { kind: operand.kind, value: operand.value } };
  }
}
