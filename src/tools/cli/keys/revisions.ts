/** Reads keys as they were at earlier revisions, and writes keys that have not changed since. */
import { decode } from "../../../../proto/codec.ts";
import {
  Compare,
  CompareCompareResult,
  CompareCompareTarget,
  type RangeRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { type PageOptions, Pages } from "../../../client/pages.ts";
import { badArguments } from "../failure.ts";
import type { Flags } from "../flags.ts";
import { clamped } from "../terminal/go-text.ts";

/** One key at two revisions. It exists in at least one of them. */
export interface KeyTwice {
  readonly key: string;
  readonly before: KeyValue | undefined;
  readonly after: KeyValue | undefined;
}

/** Returns the value of a flag that names a revision, if the flag is given. */
export function givenRevision(flags: Flags, name: string): number | undefined {
  if (!flags.isGiven(name)) return undefined;
  const revision = clamped(flags.number(name));
  if (revision < 1) throw badArguments(`--${name} needs a revision, which is 1 or more`);
  return revision;
}

/** Returns the first pair of the range, and the current revision of the cluster. */
export async function readPair(
  connection: Connection,
  request: Partial<RangeRequest>,
  signal?: AbortSignal,
): Promise<{ readonly pair: KeyValue | undefined; readonly revision: number }> {
  const { kvs, header } = await connection.call(rpcs.KVRange, request, { isRepeatable: true, signal });
  return { pair: kvs[0] && decode(KeyValue, kvs[0]), revision: header?.revision ?? 0 };
}

/** Reads a range at two revisions in the order of the keys, without values. */
export function sideBySide(
  connection: Connection,
  range: WireRange,
  [from, to]: readonly [number, number],
  options: PageOptions = {},
): AsyncGenerator<KeyTwice> {
  const read = (revision: number) =>
    new Pages(connection, range, { ...options, revision, keysOnly: true }).items((row) => decode(KeyValue, row));
  return paired(read(from), read(to));
}

/** Joins two lists that are in the order of their keys. */
export async function* paired(
  old: Iterator<KeyValue, void> | AsyncIterator<KeyValue, void>,
  present: AsyncIterator<KeyValue, void>,
): AsyncGenerator<KeyTwice> {
  let [before, after] = [(await old.next()).value, (await present.next()).value];
  while (before !== undefined || after !== undefined) {
    const isOld = before !== undefined && (after === undefined || before.key <= after.key);
    const isPresent = after !== undefined && (before === undefined || after.key <= before.key);
    const { key } = (isOld ? before : after) as KeyValue;
    yield { key, before: (isOld && before) || undefined, after: (isPresent && after) || undefined };
    if (isOld) before = (await old.next()).value;
    if (isPresent) after = (await present.next()).value;
  }
}

/** Adds the values to a result of `sideBySide`. */
export async function withValues(
  connection: Connection,
  { key, before, after }: KeyTwice,
  [from, to]: readonly [number, number],
  signal?: AbortSignal,
): Promise<KeyTwice> {
  const at = async (revision: number) => (await readPair(connection, { key, revision }, signal)).pair;
  return { key, before: before && (await at(from)), after: after && (await at(to)) };
}

export const hasSameValue = ({ before, after }: KeyTwice): boolean =>
  before !== undefined && after !== undefined && Buffer.compare(before.value, after.value) === 0;

/** The condition that the last change of a key is still this one. 0 stands for a key that does not exist. */
export const isStillAt = (key: string, modRevision: number): Compare =>
  Compare.create({
    key,
    result: CompareCompareResult.EQUAL,
    target: CompareCompareTarget.MOD,
    targetUnion: { kind: "modRevision", value: modRevision },
  });
