/** Draws requests for keys that are small, but touch much of the state. */
import type * as pb from "../../proto/generated/etcdserverpb.ts";
import type { Random } from "../support/random.ts";
import { ALL_KEYS } from "../support/requests.ts";
import { KEYS, keyOf, LARGE_LEASE, LARGE_VALUE_BYTES, MAX_TXN_OPS, OTHER_LEASE } from "./contents.ts";

/** What a request is drawn from. */
export interface Draw {
  readonly random: Random;
  /** The keys are `keyOf(0)` to `keyOf(keys - 1)`. */
  readonly keys: number;
  readonly revision: number;
  /** Whether the request should remove much of the state. Other requests leave it for the next ones. */
  readonly destroys: boolean;
}

const [GREATER, LESS, NOT_EQUAL] = [1, 2, 3];
const NO_VALUE = Buffer.alloc(0);

const someKey = ({ random, keys }: Draw): string => keyOf(random.below(keys));
export const someLease = ({ random }: Draw): bigint => random.pick([LARGE_LEASE, OTHER_LEASE]);
export const someRevision = ({ random, revision }: Draw): number =>
  Math.max(1, random.pick([2, 1 + random.below(revision), revision - 1]));

function someRange(draw: Draw): typeof KEYS {
  const key = someKey(draw);
  return draw.random.pick([KEYS, KEYS, KEYS, ALL_KEYS, { ...KEYS, key }, { key, rangeEnd: "" }]);
}

/** A range stream supports only plain ranges, which have no order and no filters. */
export function range(draw: Draw, isPlain = draw.random.chance(0.25)): pb.RangeRequest {
  const { random } = draw;
  const bound = (): number => (!isPlain && random.chance(0.15) ? someRevision(draw) : 0);
  return {
    ...someRange(draw),
    limit: random.pick([0, 0, 1, 1_000]),
    revision: random.chance(0.3) ? someRevision(draw) : 0,
    sortOrder: isPlain ? 0 : random.below(3),
    sortTarget: isPlain ? 0 : random.below(5),
    serializable: random.chance(0.3),
    keysOnly: random.chance(0.3),
    countOnly: random.chance(0.15),
    minModRevision: bound(),
    maxModRevision: bound(),
    minCreateRevision: bound(),
    maxCreateRevision: bound(),
  };
}

export function put(draw: Draw, ignoreValue = !draw.destroys && draw.random.chance(0.5)): pb.PutRequest {
  const { random } = draw;
  const ignoreLease = !draw.destroys && random.chance(0.25);
  return {
    key: someKey(draw),
    value: ignoreValue ? NO_VALUE : Buffer.alloc(random.pick([1, LARGE_VALUE_BYTES]), "v"),
    lease: ignoreLease || draw.destroys || random.chance(0.2) ? 0n : someLease(draw),
    prevKv: random.chance(0.4),
    ignoreValue,
    ignoreLease,
  };
}

export function deleteRange({ random, keys, destroys }: Draw): pb.DeleteRangeRequest {
  const most = random.pick([KEYS, ALL_KEYS, { ...KEYS, key: keyOf(keys >> 1) }]);
  return { ...(destroys ? most : { ...KEYS, key: keyOf(keys) }), prevKv: random.chance(0.4) };
}

/** No key has these values. So a comparison with GREATER or NOT_EQUAL holds, and has to visit its whole range. */
const TARGETS: readonly pb.Compare["targetUnion"][] = [
  { kind: "version", value: -1 },
  { kind: "createRevision", value: -1 },
  { kind: "modRevision", value: -1 },
  { kind: "value", value: Buffer.from([0]) },
  { kind: "lease", value: -1n },
];

function compare(draw: Draw): pb.Compare {
  const target = draw.random.below(TARGETS.length);
  const result = draw.random.pick(draw.random.chance(0.85) ? [GREATER, NOT_EQUAL] : [0, LESS]);
  return { ...someRange(draw), result, target, targetUnion: TARGETS[target] };
}

const TXN_KINDS = ["comparisons", "ranges", "puts"] as const;

/** Repeats one operation, up to the limit of a transaction, and beyond it in nested ones. */
export function txn(draw: Draw): pb.TxnRequest {
  const kind = draw.destroys || draw.random.chance(0.05) ? "deletes" : draw.random.pick(TXN_KINDS);
  const { random, keys } = draw;
  const [nested, width] = random.pick([
    [0, 2],
    [0, MAX_TXN_OPS - 1],
    [16, 16],
  ] as const);
  const [comparison, read, write, removal] = [compare(draw), range(draw), put(draw, true), deleteRange(draw)];
  let nextKey = 0;
  const operation = (): pb.RequestOp[] => {
    if (kind === "ranges") return [{ request: { kind: "requestRange", value: read } }];
    if (kind === "deletes") return [{ request: { kind: "requestDeleteRange", value: removal } }];
    if (kind === "comparisons" || nextKey === keys) return [];
    return [{ request: { kind: "requestPut", value: { ...write, key: keyOf(nextKey++) } } }];
  };
  const flat = (): pb.TxnRequest => {
    const success = Array.from({ length: width }, operation).flat();
    return { compare: Array(kind === "comparisons" ? width : 0).fill(comparison), success, failure: [] };
  };
  const inner = Array.from(
    { length: nested },
    (): pb.RequestOp => ({ request: { kind: "requestTxn", value: flat() } }),
  );
  const outer = nested === 0 ? flat() : { compare: [comparison], success: inner };
  const operations = [...outer.success];
  // With a put, the reads go through the log, and every member applies them.
  if (random.chance(0.5) && (kind === "comparisons" || kind === "ranges"))
    operations.push({ request: { kind: "requestPut", value: { ...put(draw, false), value: Buffer.from("v") } } });
  return { compare: outer.compare, success: operations, failure: operations };
}

export function watch(draw: Draw): pb.WatchRequest {
  const { random } = draw;
  const watchId = random.pick([0n, 7n]);
  if (random.chance(0.1)) return { requestUnion: { kind: "progressRequest", value: {} } };
  if (random.chance(0.1)) return { requestUnion: { kind: "cancelRequest", value: { watchId } } };
  const value = {
    ...someRange(draw),
    startRevision: random.chance(0.9) ? someRevision(draw) : 0,
    progressNotify: random.chance(0.5),
    filters: [0, 1].filter(() => random.chance(0.2)),
    prevKv: random.chance(0.5),
    watchId,
    fragment: random.chance(0.5),
  };
  return { requestUnion: { kind: "createRequest", value } };
}
