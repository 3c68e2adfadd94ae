/** What a write adds to the current keys of prefixes. */
import type { PutRequest, RequestOp, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { sizeKeyValue } from "../../../proto/generated/mvccpb.ts";
import type { KeyVersion } from "../../../storage/mvcc/mvcc.ts";
import type { PrefixTallies, Tally } from "../../../storage/mvcc/prefix-tallies.ts";
import { KeyIntervals } from "../../api/key-intervals.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import type { Command } from "./command.ts";
import { choose, findInChosen, type Operation } from "./compare.ts";
import type { StateMachine } from "./machine.ts";
import { visitSlice } from "./slices.ts";

export interface PrefixGrowth {
  readonly tally: Tally;
  keys: number;
  bytes: number;
}

/** Has each prefix at most once. */
export type Growth = PrefixGrowth[];

type State = Pick<StateMachine, "mvcc" | "leases">;

/** No stored pair has more bytes besides its key and its value. */
const MOST_PAIR_OVERHEAD = 56;

/** An upper bound that needs no look at the state: each put of each branch creates its key. */
export function mostGrowth(tallies: PrefixTallies, { put, txn }: Command): Growth {
  const growth: Growth = [];
  if (put !== undefined) addNewKey(growth, tallies, put);
  else if (txn !== undefined) addNewKeys(growth, tallies, txn);
  return growth;
}

function addNewKeys(growth: Growth, tallies: PrefixTallies, { success, failure }: TxnRequest): void {
  const addOp = ({ request }: RequestOp): void => {
    if (request?.kind === "requestPut") addNewKey(growth, tallies, request.value);
    else if (request?.kind === "requestTxn") addNewKeys(growth, tallies, request.value);
  };
  success.forEach(addOp);
  failure.forEach(addOp);
}

function addNewKey(growth: Growth, tallies: PrefixTallies, { key, value, ignoreValue }: PutRequest): void {
  if (!ignoreValue) add(growth, tallies.of(key), 1, key.length + value.length + MOST_PAIR_OVERHEAD);
}

function add(growth: Growth, innermost: Tally | undefined, keys: number, bytes: number): void {
  for (let tally = innermost; tally !== undefined; tally = tally.outer) {
    const known = growth.find((each) => each.tally === tally);
    if (known === undefined) growth.push({ tally, keys, bytes });
    else {
      known.keys += keys;
      known.bytes += bytes;
    }
  }
}

/** The growth if the command were applied to the current revision, which the caller must pin. No number is negative. */
export function* currentGrowth(state: State, tallies: PrefixTallies, command: Command, meter: Meter): Sliced<Growth> {
  const { mvcc } = state;
  const revision = mvcc.currentRevision;
  const ops: Operation[] = command.put === undefined ? [] : [{ kind: "requestPut", value: command.put }];
  if (command.txn !== undefined)
    findInChosen(yield* choose(mvcc, command.txn, revision, meter), (op) => void ops.push(op));
  const growth: Growth = [];
  const counted = new KeyIntervals();
  for (const op of ops) {
    if (op.kind !== "requestPut") continue;
    if (meter.isSpent) yield;
    meter.visited(0);
    counted.add(op.value.key, "");
    if (!op.value.ignoreValue) addPut(growth, tallies, state, op.value, revision);
  }
  const grows = (): boolean => growth.some(({ keys, bytes }) => keys > 0 || bytes > 0);
  const subtract = (version: KeyVersion): boolean => {
    const { key } = version;
    if (!counted.has(key)) add(growth, tallies.of(key), -1, -mvcc.valueBytes(version));
    return grows();
  };
  for (const op of ops) {
    if (op.kind !== "requestDeleteRange") continue;
    for (let from: string | undefined = op.value.key; from !== undefined && grows(); ) {
      if (meter.isSpent) yield;
      from = visitSlice(mvcc, from, op.value.rangeEnd, revision, meter, subtract);
    }
    counted.add(op.value.key, op.value.rangeEnd);
  }
  return growth.map(({ tally, keys, bytes }) => ({ tally, keys: Math.max(0, keys), bytes: Math.max(0, bytes) }));
}

function addPut(growth: Growth, tallies: PrefixTallies, state: State, put: PutRequest, revision: number): void {
  const { key, value, lease } = put;
  const before = state.mvcc.get(key, revision);
  if (before === undefined) {
    const pair = { key, value, lease, createRevision: revision + 1, modRevision: revision + 1, version: 1 };
    add(growth, tallies.of(key), 1, sizeKeyValue(pair));
    return;
  }
  // Only a longer value counts. A higher revision or another lease may add a few bytes, which the client cannot avoid.
  const { createRevision, mod, version } = before;
  const pair = { key, value, lease: state.leases.ofKey(key), createRevision, modRevision: mod.main, version };
  add(growth, tallies.of(key), 0, sizeKeyValue(pair) - state.mvcc.valueBytes(before));
}
