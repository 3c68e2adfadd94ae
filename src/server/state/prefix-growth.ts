/** What a write adds to the current keys of prefixes. */
import type { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { sizeKeyValue } from "../../../proto/generated/mvccpb.ts";
import type { KeyVersion } from "../../../storage/mvcc/mvcc.ts";
import type { PrefixTallies, Tally } from "../../../storage/mvcc/prefix-tallies.ts";
import { KeyIntervals } from "../../api/key-intervals.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import type { Command } from "./command.ts";
import { choose, findInChosen, type Operation } from "./compare.ts";
import type { StateMachine } from "./machine.ts";
import { visitSlice } from "./slices.ts";

export interface Amount {
  keys: number;
  bytes: number;
}

export interface PrefixGrowth extends Amount {
  readonly tally: Tally;
}

/** Has each prefix at most once. */
export type Growth = PrefixGrowth[];

type State = Pick<StateMachine, "mvcc" | "leases">;

/** No stored pair has more bytes besides its key and its value. */
const MOST_PAIR_OVERHEAD = 56;

/** An upper bound that needs no look at the state: each put of each branch creates its key. */
export function mostGrowth(tallies: PrefixTallies, command: Command): Growth {
  const growth: Growth = [];
  for (const { key, value } of putsOf(command)) {
    add(growth, tallies.of(key), { keys: 1, bytes: key.length + value.length + MOST_PAIR_OVERHEAD });
  }
  return growth;
}

/** Returns the puts of all branches that can add something. */
function putsOf({ put, txn }: Command, puts: PutRequest[] = []): PutRequest[] {
  if (put !== undefined && !put.ignoreValue) puts.push(put);
  if (txn === undefined) return puts;
  for (const { request } of [...txn.success, ...txn.failure]) {
    if (request?.kind === "requestPut") putsOf({ put: request.value }, puts);
    else if (request?.kind === "requestTxn") putsOf({ txn: request.value }, puts);
  }
  return puts;
}

function add(growth: Growth, innermost: Tally | undefined, { keys, bytes }: Amount): void {
  for (let tally = innermost; tally !== undefined; tally = tally.outer) {
    const known = growth.find((each) => each.tally === tally);
    if (known === undefined) growth.push({ tally, keys, bytes });
    else {
      known.keys += keys;
      known.bytes += bytes;
    }
  }
}

/** The new keys and the longer values of all branches, at the current revision. The caller must pin it. */
export function* possibleGrowth(state: State, tallies: PrefixTallies, command: Command, meter: Meter): Sliced<Growth> {
  const revision = state.mvcc.currentRevision;
  const growth: Growth = [];
  for (const put of putsOf(command)) {
    if (meter.isSpent) yield;
    const { keys, bytes } = addedBy(state, put, revision, meter);
    add(growth, tallies.of(put.key), { keys, bytes: Math.max(0, bytes) });
  }
  return growth;
}

/** The growth if the command were applied to the current revision, which the caller must pin. It may be negative. */
export function* netGrowth(state: State, tallies: PrefixTallies, { put, txn }: Command, meter: Meter): Sliced<Growth> {
  const { mvcc } = state;
  const revision = mvcc.currentRevision;
  const ops: Operation[] = put === undefined ? [] : [{ kind: "requestPut", value: put }];
  if (txn !== undefined) findInChosen(yield* choose(mvcc, txn, revision, meter), (op) => void ops.push(op));
  const growth: Growth = [];
  const counted = new KeyIntervals();
  for (const op of ops) {
    if (op.kind !== "requestPut") continue;
    if (meter.isSpent) yield;
    counted.add(op.value.key, "");
    if (!op.value.ignoreValue) add(growth, tallies.of(op.value.key), addedBy(state, op.value, revision, meter));
  }
  const subtract = (version: KeyVersion): boolean => {
    const { key } = version;
    meter.passed(1);
    if (!counted.has(key)) add(growth, tallies.of(key), { keys: -1, bytes: -mvcc.valueBytes(version) });
    return true;
  };
  for (const op of ops) {
    if (op.kind !== "requestDeleteRange") continue;
    for (let from: string | undefined = op.value.key; from !== undefined; ) {
      if (meter.isSpent) yield;
      from = visitSlice(mvcc, from, op.value.rangeEnd, revision, meter, subtract);
    }
    counted.add(op.value.key, op.value.rangeEnd);
  }
  return growth;
}

function addedBy({ mvcc, leases }: State, { key, value, lease }: PutRequest, revision: number, meter: Meter): Amount {
  const before = mvcc.get(key, revision);
  meter.visited(0);
  if (before === undefined) {
    const pair = { key, value, lease, createRevision: revision + 1, modRevision: revision + 1, version: 1 };
    return { keys: 1, bytes: sizeKeyValue(pair) };
  }
  // Only the value counts. A higher revision or another lease may add a few bytes, which the client cannot avoid.
  const { createRevision, mod, version } = before;
  const pair = { key, value, lease: leases.ofKey(key), createRevision, modRevision: mod.main, version };
  return { keys: 0, bytes: sizeKeyValue(pair) - mvcc.valueBytes(before) };
}
