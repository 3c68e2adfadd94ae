/** Finds the keys that the destination of a mirror has and its source lacks, such as those deleted while the mirror was stopped. */
import { decode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { keyBytes, type WireRange, wireRange } from "../../../client/key-range.ts";
import { Pages } from "../../../client/pages.ts";
import { CommandFailure, Exit, isRequestError } from "../failure.ts";
import { keysText } from "../terminal/count-text.ts";
import { quoted } from "../terminal/go-text.ts";

/** The source or the destination. The prefix has one character for each byte. */
export interface Side {
  readonly connection: Connection;
  readonly prefix: string;
}

export const rangeOf = ({ prefix }: Side): WireRange => wireRange({ prefix: keyBytes(prefix) });

const LISTED_KEYS = 5;
const PROBE_TTL_SECONDS = 60;

/** Returns the keys to delete at the destination. Rejects if there are any, unless `mayDelete`. */
export async function surplusOf(source: Side, target: Side, revision: number, mayDelete: boolean): Promise<string[]> {
  const originals = namesIn(source, revision);
  let original = await originals.next();
  const isSourceEmpty = original.done === true;
  const surplus: string[] = [];
  for await (const name of namesAtDestination(target)) {
    while (!original.done && original.value < name) original = await originals.next();
    if (original.value !== name) surplus.push(target.prefix + name);
  }
  if (surplus.length === 0 || (mayDelete && !isSourceEmpty)) return surplus;
  const listed = surplus.slice(0, LISTED_KEYS).map((key) => quoted(keyBytes(key)));
  const keys = [...listed, ...(surplus.length > LISTED_KEYS ? ["..."] : [])].join(", ");
  const advice = isSourceEmpty
    ? "The source has no keys, so this may be the last copy. Check --endpoints and --prefix. Then delete these keys with `del`, or use --keep-surplus."
    : "Add --delete-surplus to delete them, or --keep-surplus to keep them.";
  const problem = `the destination has ${keysText(surplus.length)} that the source lacks: ${keys}`;
  throw new CommandFailure(Exit.failed, problem, `Nothing was written. ${advice}`);
}

/** Yields the keys without the prefix, in their order. */
async function* namesIn(side: Side, revision = 0): AsyncGenerator<string, void> {
  const pages = new Pages(side.connection, rangeOf(side), { keysOnly: true, revision });
  yield* pages.items((row) => decode(KeyValue, row).key.slice(side.prefix.length));
}

async function* namesAtDestination(target: Side): AsyncGenerator<string, void> {
  try {
    yield* namesIn(target);
  } catch (error) {
    if (!isRequestError(error) || error.reason !== "permissionDenied") throw error;
    const advice = "Allow --dest-user to read the prefix, or add --keep-surplus.";
    throw new CommandFailure(Exit.failed, `the destination cannot be compared: ${error.message}`, advice);
  }
}

/** Rejects if the mirror would copy its own copies without end, or delete its source as surplus. */
export async function refuseOverlap(source: Side, target: Side, deletes: boolean): Promise<void> {
  const overlaps = target.prefix.startsWith(source.prefix) || (deletes && source.prefix.startsWith(target.prefix));
  if (!overlaps || !(await isSameCluster(source.connection, target.connection))) return;
  const advice = "Name another cluster, or a --dest-prefix that does not overlap with --prefix.";
  throw new CommandFailure(Exit.failed, "the source and the destination are the same keys of one cluster", advice);
}

/** Clusters that started with the same settings have the same id, so this looks for a new lease of one in the other. */
async function isSameCluster(one: Connection, other: Connection): Promise<boolean> {
  const { randomBytes } = await import("node:crypto");
  const ID = randomBytes(8).readBigUInt64BE() >> 1n;
  await other.call(rpcs.LeaseLeaseGrant, { ID, TTL: PROBE_TTL_SECONDS });
  const { grantedTTL } = await one.call(rpcs.LeaseLeaseTimeToLive, { ID }, { isRepeatable: true });
  await other.call(rpcs.LeaseLeaseRevoke, { ID });
  return grantedTTL > 0;
}
