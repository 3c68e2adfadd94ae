/** One key with its history, and the undo of changes. */

import * as v from "valibot";
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { keyBytes, type WireRange } from "../../../client/key-range.ts";
import { pause } from "../../../platform/abortable.ts";
import { isRequestError } from "../../cli/failure.ts";
import { commit } from "../../cli/key-space/commit.ts";
import { follow } from "../../cli/key-space/follow.ts";
import { leaseTime } from "../../cli/key-space/lease-time.ts";
import { doubtAbout } from "../../cli/key-space/past.ts";
import { latestRevision, readableRanges } from "../../cli/key-space/readable.ts";
import { applyUndo, previewUndo, stepOf, type Undo } from "../../cli/key-space/undo.ts";
import { readPair } from "../../cli/keys/revisions.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { bytes, hexId, integer, Refusal, route, stream } from "../route.ts";
import { ArchivedPast } from "./archived-past.ts";
import { decoded, type Format, formatOf, yamlProblem } from "./formats.ts";
import { deletedKeys, keyHistory, prefixHistory } from "./history.ts";

export interface Version {
  readonly value: string;
  readonly format: Format;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: string | undefined;
}

/** A key at one revision of the cluster. `version` is undefined if the key does not exist. */
export interface KeyState {
  readonly revision: number;
  readonly version: Version | undefined;
}

/** The key is polled. A watch would send every value of a busy key, and would take longer to notice an isolated member. */
const FOLLOW_MS = 500;

const key = v.pipe(bytes, v.minLength(1, "must not be empty"));
const shortText = v.pipe(v.string(), v.minLength(1, "must not be empty"), v.maxLength(100));
const archived = v.optional(v.object({ id: shortText, time: shortText }));
const lookup = { from: integer(), isThorough: v.boolean() };

/** Returns the keys of the prefix that the user may read. */
async function rangeOf({ connection, session }: OpenCluster, prefix: string, signal: AbortSignal): Promise<WireRange> {
  const [range, ...more] = await readableRanges({ connection, session }, prefix, signal);
  if (range !== undefined && more.length === 0) return range;
  throw new Refusal("You may read only some of these keys. To see their history, choose a prefix that you may read.");
}

function versionOf({ key: _, value, lease, ...revisions }: KeyValue): Version {
  const buffer = Buffer.from(value);
  const id = lease === 0n ? undefined : BigInt.asUintN(64, lease).toString(16);
  return { ...revisions, value: buffer.toString("latin1"), format: formatOf(buffer), lease: id };
}

interface UndoRequest {
  readonly prefix: string;
  readonly to: number;
  readonly last: number;
  readonly archived?: { readonly id: string } | undefined;
}

async function* withUndo<T>(
  cluster: OpenCluster,
  request: UndoRequest,
  time: string | undefined,
  signal: AbortSignal,
  work: (undo: Undo) => AsyncIterable<T>,
): AsyncGenerator<T> {
  if (request.archived === undefined) return yield* work(await undoOf(cluster, request, signal));
  yield* cluster.kept(ArchivedPast).use(request.archived.id, time, async function* (past) {
    const { range, revisions } = await undoOf(cluster, { ...request, to: 1 }, signal);
    const doubt = time === undefined ? undefined : doubtAbout(past, revisions[1]);
    if (doubt !== undefined) throw new Refusal(doubt);
    yield* work({ range, revisions: [past.revision, revisions[1]], past });
  });
}

async function undoOf(cluster: OpenCluster, { prefix, to, last }: UndoRequest, signal: AbortSignal): Promise<Undo> {
  const range = await rangeOf(cluster, prefix, signal);
  const now = await latestRevision(cluster.connection, [range], { signal });
  const end = last || now;
  if (end > now) throw new Refusal(`revision ${end} does not exist yet. The current one is ${now}.`);
  if (to > end) throw new Refusal(`revision ${to} is after revision ${end}. Choose an earlier one.`);
  return { range, revisions: [to, end] };
}

export const valueRoutes = {
  follow: stream({ key }, async function* ({ connection }, { key }, signal): AsyncGenerator<KeyState> {
    for (;;) {
      const { pair, revision } = await readPair(connection, { key }, signal);
      yield { revision, version: pair && versionOf(pair) };
      do await pause(FOLLOW_MS, signal);
      while ((await readPair(connection, { key, keysOnly: true }, signal)).pair?.modRevision === pair?.modRevision);
    }
  }),

  at: route({ key, revision: integer(1) }, async ({ connection }, request, signal): Promise<KeyState> => {
    const { pair } = await readPair(connection, request, signal);
    return { revision: request.revision, version: pair && versionOf(pair) };
  }),

  lease: route({ id: hexId }, async ({ connection }, { id }, signal) => ({
    time: await leaseTime(connection, BigInt.asIntN(64, BigInt(`0x${id}`)), signal),
  })),

  decode: route({ value: bytes, format: v.picklist(["messagePack", "kubernetes"]) }, async (_, { value, format }) =>
    decoded(keyBytes(value), format),
  ),

  checkYaml: route({ value: bytes }, async (_, { value }) => ({ problem: yamlProblem(keyBytes(value)) })),

  /** Null deletes the key. `repeatSince` repeats a request whose outcome is unknown: it is a revision before that one. */
  write: route(
    { key, value: v.nullable(bytes), seen: integer(), repeatSince: v.optional(integer(1)) },
    async ({ connection }, { key, value, seen, repeatSince }, signal) => {
      const write = { key, seen, value: value === null ? undefined : keyBytes(value) };
      return await commit(connection, [write], signal, repeatSince);
    },
  ),

  /** Makes the key as it was at the revision `to`. `withoutLease`: the user has seen that the lease of that value has ended. */
  restore: route(
    { key, to: integer(1), seen: integer(), withoutLease: v.boolean() },
    async ({ connection }, { key, to, seen, withoutLease }, signal) => {
      const { pair: before } = await readPair(connection, { key, revision: to }, signal);
      const { pair: after } = await readPair(connection, { key }, signal);
      if ((after?.modRevision ?? 0) !== seen) return { kind: "conflict" as const };
      const step = await stepOf(connection, { key, before, after }, signal);
      if (step === undefined) return { kind: "same" as const };
      // A value without a lease had no owner, and the dialog says that the key loses its lease.
      if (step.kind === "held" && before?.lease !== 0n) {
        throw new Refusal(
          "Nothing was written, because the key now has a lease that it did not have then. To take it from its owner, edit or delete the key.",
        );
      }
      if (step.kind === "leaseGone" && !withoutLease) {
        throw new Refusal(
          "Nothing was written, because the lease of this value has ended meanwhile. Restore the key again only if it may stay forever.",
        );
      }
      return { ...(await commit(connection, [step], signal)), isLeaseGone: step.kind === "leaseGone" };
    },
  ),

  history: route({ key, ...lookup }, ({ connection }, request, signal) =>
    keyHistory(connection, request.key, request, signal),
  ),

  /** Whether the user's permissions allow `changes`, `deleted` and an undo for this prefix. */
  mayReadHistory: route({ prefix: bytes }, async (cluster, { prefix }, signal) => {
    try {
      return (await readableRanges(cluster, prefix, signal)).length === 1;
    } catch (error) {
      if (isRequestError(error) && error.reason === "permissionDenied") return false;
      throw error;
    }
  }),

  changes: route({ prefix: bytes, ...lookup }, async (cluster, request, signal) =>
    prefixHistory(cluster.connection, await rangeOf(cluster, request.prefix, signal), request, signal),
  ),

  deleted: route(
    { prefix: bytes, part: v.pipe(v.string(), v.maxLength(1_000)), ...lookup },
    async (cluster, request, signal) =>
      deletedKeys(cluster.connection, await rangeOf(cluster, request.prefix, signal), request, signal),
  ),

  /** Returns those of the deleted keys that do not exist now. */
  missing: route(
    { keys: v.array(v.object({ key, revision: integer(1) })) },
    async ({ connection }, { keys }, signal) => {
      const missing: typeof keys = [];
      for (const each of keys) {
        const { pair } = await readPair(connection, { key: each.key, keysOnly: true }, signal);
        if (pair === undefined) missing.push(each);
      }
      return missing;
    },
  ),

  /** Yields once, when a key of the prefix has changed after the revision. */
  nextChange: stream({ prefix: bytes, after: integer() }, async function* (cluster, { prefix, after }, signal) {
    const range = await rangeOf(cluster, prefix, signal);
    for await (const { kind } of follow(cluster.connection, range, { revision: after, changes: 0 }, signal)) {
      if (kind === "change" || kind === "compacted") break;
    }
    yield true;
  }),

  hasArchive: route({}, async ({ openPast }) => openPast !== undefined),

  /** `last` is the last revision to undo. 0 is the current one. `archived` replaces `to`. */
  previewUndo: stream(
    { prefix: bytes, to: integer(1), last: integer(), archived },
    async function* (cluster, request, signal) {
      yield* withUndo(cluster, request, request.archived?.time, signal, (undo) =>
        previewUndo(cluster.connection, undo, signal),
      );
    },
  ),

  undo: stream(
    { prefix: bytes, to: integer(1), last: integer(1), archived, withoutLease: v.boolean() },
    async function* (cluster, { withoutLease, ...request }, signal) {
      yield* withUndo(cluster, request, undefined, signal, (undo) =>
        applyUndo(cluster.connection, { ...undo, withoutLease }, signal),
      );
    },
  ),
};
