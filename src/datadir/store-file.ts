/** Writes a member's state to a bbolt file, for other members and for backups, and reads it back. */
import { assert, must } from "../../raft/assert.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import type { Backend, BackendSnapshot, Rows } from "../../storage/backend.ts";
import { BoltError } from "../../storage/bbolt/format.ts";
import type { BoltReader } from "../../storage/bbolt/reader.ts";
import { planBolt, writeBolt } from "../../storage/bbolt/writer.ts";
import { indexedFields } from "../../storage/mvcc/stored-pair.ts";
import { CONF_STATE, CONSISTENT_INDEX, decodeUint64, isRevisionKey, TERM } from "../../storage/schema.ts";
import { parseConfStateJson } from "../../storage/stored-json.ts";
import { checkRowsBesideKeys, rowsBesideKeys } from "./restored-machine.ts";

/** Size of the SHA-256 at the end of a file that Maintenance.Snapshot returns. */
export const FILE_HASH_BYTES = 32;

/** A snapshot of the store as of its construction. Its file is generated while it is read, in bounded memory. */
export class OutgoingStore {
  readonly #rows: BackendSnapshot;
  #planning: Promise<unknown> = Promise.resolve();
  #chunks: AsyncGenerator<Buffer, void, undefined> | undefined;

  constructor(backend: Backend) {
    this.#rows = backend.snapshot();
  }

  /**
   * Lays the file out, then calls `checkSendable`, which throws if the store must not be sent. Called once.
   * Resolves with the file and its size. Rejects with the errors of the store and of `checkSendable`, and with the signal's reason.
   * If a block of the store is damaged, the chunks end with an error before its rows.
   */
  async prepare(
    signal: AbortSignal,
    checkSendable: () => void = () => undefined,
  ): Promise<{ readonly bytes: number; readonly chunks: AsyncIterable<Buffer> }> {
    const prepared = planBolt(this.#rows.sizes ?? this.#rows, signal).then((plan) => {
      checkSendable();
      this.#chunks = writeBolt(plan, this.#rows);
      return { bytes: plan.bytes, chunks: this.#chunks };
    });
    // `close` waits for the result, and ignores an error.
    this.#planning = prepared.catch(() => undefined);
    return await prepared;
  }

  /** Releases the snapshot of the store after the last read has ended. */
  async close(): Promise<void> {
    await this.#planning;
    await this.#chunks?.return();
    await this.#rows.close();
  }
}

/** A file cannot become the state of a member. The fault is in the file, not in this member. */
export class StoreFileError extends Error {
  override readonly name = "StoreFileError";
}

/**
 * Copies the state of a running member into an empty store, from which another member will continue. Rejects with
 * StoreFileError if no member could start from that state: the log must not be replaced by an unusable state. The check
 * covers what can be verified without an index of all keys. `onSlice` is called often. If it throws, the copy ends with
 * that error.
 */
export async function adoptStore(bolt: BoltReader, backend: Backend, onSlice: () => void): Promise<void> {
  await backend.load(bolt, (rows, bucket) => {
    onSlice();
    if (bucket === "key") orStoreFileError(() => checkPairs(rows));
  });
  const rows = await rowsBesideKeys(backend);
  orStoreFileError(() => checkRowsBesideKeys(rows));
}

function checkPairs(rows: Rows): void {
  for (const [key, value] of rows) {
    if (!isRevisionKey(key)) throw new StoreFileError(`the key ${Buffer.from(key, "latin1").toString("hex")}`);
    indexedFields(value);
  }
}

/** Reports an error of `check` as a StoreFileError. `check` must read only data from the file. */
function orStoreFileError<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw new StoreFileError(`no member could start from it: ${error instanceof Error ? error.message : error}`);
  }
}

/** Returns the last entry applied to the state in the file, and the membership then. Rejects with StoreFileError. */
export async function pointOfFile(bolt: BoltReader): Promise<SnapshotMetadata> {
  const meta = new Map(await bolt.range("meta", "", undefined, 100));
  return orStoreFileError(() => {
    const value = (key: string): Buffer => must(meta.get(key), `there is no ${key}`);
    const index = decodeUint64(value(CONSISTENT_INDEX));
    const term = decodeUint64(value(TERM));
    const confState = parseConfStateJson(value(CONF_STATE).toString("utf8"));
    const ids = [...confState.voters, ...confState.learners];
    assert(index > 0 && term > 0, `it stands at entry ${index} of term ${term}`);
    assert(
      confState.voters.length > 0 && !ids.includes(0n) && new Set(ids).size === ids.length,
      "its members are no possible membership",
    );
    return { index, term, confState };
  });
}

export function isOfFile(error: unknown): error is BoltError | StoreFileError {
  return error instanceof StoreFileError || error instanceof BoltError;
}
