/**
 * Continues the rows of the segments with the end of the log, although no table says which entry has written the last of them.
 *
 * That entry is recognized by its content. The table also had the leases, users and alarms, which decide whether a request succeeds.
 * So the replay ends before the first entry that may depend on them.
 */

import type { DeleteRangeRequest, PutRequest, RequestOp } from "../../../../proto/generated/etcdserverpb.ts";
import type { Entry } from "../../../../raft/types.ts";
import { decodeRow } from "../../../../storage/mvcc/stored-pair.ts";
import { isTombstoneKey, mainOf } from "../../../../storage/schema.ts";
import { Holes } from "../../../../storage/store/remains/holes.ts";
import type { StoreRemains } from "../../../../storage/store/remains/store-remains.ts";
import type { Command } from "../../state/command.ts";
import { requestOf } from "../../state/entry.ts";
import { pointOf } from "./base.ts";
import { showsAuth } from "./doubts.ts";
import type { Remains } from "./remains.ts";

/** A deletion has no value. */
interface Change {
  readonly key: string;
  readonly value: Uint8Array | undefined;
}

/** The entries that follow the last revision of the segments. */
export interface LogTail {
  readonly revision: number;
  /** The entry that has written that revision. */
  readonly index: number;
  readonly lastIndex: number;
  /** That request may have written further rows, which the segments lack. */
  readonly mayBePartial: boolean;
}

/**
 * Returns undefined unless exactly one entry fits the last revision, directly after an entry that fits the revision before. The second
 * condition tells the entry from a repetition, if the log does not have the original.
 */
export async function findLogTail(remains: Remains, onEntry: () => void): Promise<LogTail | undefined> {
  const { store, log, lacksLog, wholeRevision } = remains;
  if (store === undefined || lacksLog) return undefined;
  const revision = wholeRevision ?? store.lastRevision;
  const [previous, last] = await lastChanges(store, revision);
  // Only a put shows that there was no alarm NOSPACE.
  if (previous === undefined || last === undefined || (previous.value ?? last.value) === undefined) return undefined;

  let previousIndex: number | undefined;
  let tail: LogTail | undefined;
  for await (const entry of log.entriesAfter(pointOf(store).index)) {
    onEntry();
    const { index } = entry;
    const command = requestOf(entry);
    if (tail === undefined && dependsOnAccess(entry, command)) return undefined;
    if (previousIndex !== undefined && mayMake(command, last)) {
      const lastIndex = log.unmixedReachFrom(previousIndex);
      if (tail !== undefined || lastIndex < index) return undefined;
      tail = { revision, index, lastIndex, mayBePartial: wholeRevision === undefined && command.put === undefined };
    }
    if (mayMake(command, previous)) previousIndex = index;
    else if (takesRevision(command)) previousIndex = undefined;
  }
  return tail;
}

/** Says for each entry of a tail, in their order, whether it has the same effect without the lost table. */
export class TailGuard {
  /** The leases that the tail has granted. Any other lease may or may not exist. */
  readonly #granted = new Set([0n]);

  admits(entry: Entry): boolean {
    const command = requestOf(entry);
    if (dependsOnAccess(entry, command)) return false;
    const { leaseGrant, leaseRevoke } = command;
    if (leaseGrant !== undefined) this.#granted.add(leaseGrant.ID);
    if (leaseRevoke !== undefined) return false;
    return writesOf(command).every(
      (write) => !("lease" in write) || (this.#granted.has(write.lease) && !write.ignoreLease),
    );
  }
}

/** The other commands that the guard admits change no key. */
export function isAboutKeys(entry: Entry): boolean {
  const { put, deleteRange, txn, leaseGrant } = requestOf(entry);
  return (put ?? deleteRange ?? txn ?? leaseGrant) !== undefined;
}

/** Returns one change of the revision before `revision`, and one of that revision. */
async function lastChanges(store: StoreRemains, revision: number): Promise<(Change | undefined)[]> {
  const changes = new Map<number, Change>();
  for await (const rows of store.rowsAfter(revision - 2, false, new Holes())) {
    for (const [rowKey, row] of rows) {
      if (changes.get(mainOf(rowKey))?.value !== undefined) continue;
      const { key, value } = decodeRow(row);
      changes.set(mainOf(rowKey), { key, value: isTombstoneKey(rowKey) ? undefined : Buffer.from(value) });
    }
  }
  return [changes.get(revision - 1), changes.get(revision)];
}

const dependsOnAccess = (entry: Entry, { alarm }: Command): boolean => alarm !== undefined || showsAuth(entry);

/** Such a put cannot fail without authentication and alarms. */
const takesRevision = ({ put }: Command): boolean => put?.lease === 0n && !put.ignoreValue && !put.ignoreLease;

function mayMake(command: Command, { key, value }: Change): boolean {
  if (command.leaseRevoke !== undefined) return value === undefined;
  return writesOf(command).some((write) => {
    if ("lease" in write)
      return (
        write.key === key && value !== undefined && (write.ignoreValue || Buffer.compare(write.value, value) === 0)
      );
    const isBelowEnd = write.rangeEnd === "\0" || key < write.rangeEnd;
    return value === undefined && (write.key === key || (write.key < key && isBelowEnd));
  });
}

/** Includes both branches of a transaction. */
function writesOf({ put, deleteRange, txn }: Command): (PutRequest | DeleteRangeRequest)[] {
  const ofOperation = ({ request }: RequestOp): (PutRequest | DeleteRangeRequest)[] => {
    if (request?.kind === "requestTxn") return writesOf({ txn: request.value });
    return request?.kind === "requestPut" || request?.kind === "requestDeleteRange" ? [request.value] : [];
  };
  if (txn !== undefined) return [...txn.success, ...txn.failure].flatMap(ofOperation);
  return [put ?? deleteRange].filter((write) => write !== undefined);
}
