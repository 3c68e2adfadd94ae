/** Which keys the user may read. */
import { rpcs } from "../../../../proto/generated/services.ts";
import type { CallOptions, Connection } from "../../../client/connection.ts";
import { afterPrefix, OPEN, type WireRange } from "../../../client/key-range.ts";
import { RequestError } from "../../../client/request-error.ts";
import type { Session } from "../connection/session.ts";
import { earlierEnd, isBefore } from "./range-reader.ts";

export interface Reader {
  readonly connection: Connection;
  readonly session: Pick<Session, "userName">;
}

const WRITE_ONLY = 1;

export const prefixRange = (prefix: string): WireRange => ({ key: prefix || OPEN, rangeEnd: afterPrefix(prefix) });

export const isSameRange = (one: WireRange, other: WireRange | undefined): boolean =>
  one.key === other?.key && one.rangeEnd === other.rangeEnd;

/** Returns the parts of a prefix that the user may read, in order. Rejects if there is none. */
export async function readableRanges(
  { connection, session }: Reader,
  prefix: string,
  signal: AbortSignal,
): Promise<readonly WireRange[]> {
  const whole = prefixRange(prefix);
  const options = { signal, isRepeatable: true };
  try {
    // A member checks the permission first, and then refuses this revision without counting any keys.
    await connection.call(rpcs.KVRange, { ...whole, countOnly: true, revision: Number.MAX_SAFE_INTEGER }, options);
  } catch (error) {
    const reason = error instanceof RequestError ? error.reason : undefined;
    if (reason === "futureRevision") return [whole];
    const name = reason === "permissionDenied" ? await session.userName() : undefined;
    if (name === undefined) throw error;
    const { roles } = await connection.call(rpcs.AuthUserGet, { name }, options);
    const answers = await Promise.all(roles.map((role) => connection.call(rpcs.AuthRoleGet, { role }, options)));
    const granted = answers
      .flatMap(({ perm }) => perm.filter(({ permType }) => permType !== WRITE_ONLY))
      .map(({ key, rangeEnd }) => ({ key: key || OPEN, rangeEnd: rangeEnd || `${key}\0` }));
    const ranges = within(merged(granted), whole);
    if (ranges.length === 0) throw error;
    return ranges;
  }
  return [whole];
}

/** The latest revision of the cluster. The user must be allowed to read the first of the ranges. */
export async function latestRevision(
  connection: Connection,
  ranges: readonly Pick<WireRange, "key">[],
  options: CallOptions,
): Promise<number> {
  const request = { key: ranges[0]?.key ?? OPEN, countOnly: true };
  const { header } = await connection.call(rpcs.KVRange, request, { ...options, isRepeatable: true });
  return header?.revision ?? 0;
}

export async function countKeys(
  connection: Connection,
  ranges: readonly WireRange[],
  { revision = 0, signal }: { readonly revision?: number; readonly signal: AbortSignal },
): Promise<number> {
  let total = 0;
  for (const range of ranges) {
    const request = { ...range, revision, countOnly: true };
    total += (await connection.call(rpcs.KVRange, request, { signal, isRepeatable: true })).count;
  }
  return total;
}

/** The parts of the ranges that are within the bounds. */
export function within(ranges: readonly WireRange[], bounds: WireRange): WireRange[] {
  return ranges
    .map(({ key, rangeEnd }) => ({
      key: key < bounds.key ? bounds.key : key,
      rangeEnd: earlierEnd(rangeEnd, bounds.rangeEnd),
    }))
    .filter(({ key, rangeEnd }) => isBefore(key, rangeEnd));
}

function merged(ranges: readonly WireRange[]): WireRange[] {
  const result: WireRange[] = [];
  for (const range of ranges.toSorted((one, other) => (one.key < other.key ? -1 : 1))) {
    const last = result.at(-1);
    if (last === undefined || (last.rangeEnd !== OPEN && last.rangeEnd < range.key)) result.push(range);
    else if (last.rangeEnd !== OPEN && isBefore(last.rangeEnd, range.rangeEnd)) {
      result[result.length - 1] = { key: last.key, rangeEnd: range.rangeEnd };
    }
  }
  return result;
}
