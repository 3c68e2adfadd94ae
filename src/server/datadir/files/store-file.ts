/**
 * Writes a member's state to a bbolt file, for other members and for backups, and reads it back.
 *
 * A member of Quorate can get a faster form: SEGMENTS_FORMAT, the segment files as they are, and a bbolt file with the other rows.
 */
import { DecodeError } from "../../../../proto/codec.ts";
import { assert, must } from "../../../../raft/assert.ts";
import type { SnapshotMetadata } from "../../../../raft/types.ts";
import type { Backend, BackendSnapshot, ReceivedFile, Rows, StoredFiles } from "../../../../storage/backend.ts";
import { BoltError } from "../../../../storage/bbolt/format.ts";
import type { BoltReader } from "../../../../storage/bbolt/reader.ts";
import { planBolt, writeBolt } from "../../../../storage/bbolt/writer.ts";
import type { ChunkReader } from "../../../../storage/chunk-reader.ts";
import type { DiskFile } from "../../../../storage/disk/disk.ts";
import { indexedFields } from "../../../../storage/mvcc/stored-pair.ts";
import { CONF_STATE, CONSISTENT_INDEX, decodeUint64, isRevisionKey, TERM } from "../../../../storage/schema.ts";
import { DamageError } from "../../../../storage/store/errors.ts";
import { parseConfStateJson } from "../../../../storage/stored-json.ts";
import { checkRowsBesideKeys, rowsBesideKeys } from "../start/restored-machine.ts";

/** Size of the SHA-256 at the end of a file that Maintenance.Snapshot returns. */
export const FILE_HASH_BYTES = 32;

/** A socket returns as little as 16 KiB at a time, and each write waits for another thread. */
const WRITE_BYTES = 256 << 10;

/** The first bytes of the faster form. A bbolt file begins with zeros. */
export const SEGMENTS_FORMAT = "quorate segments 5\n";

/** A snapshot of the store as of its construction. Its file is generated while it is read, in bounded memory. */
export class OutgoingStore {
  readonly #rows: BackendSnapshot;
  /** Undefined also if their deleted rows take more room at a receiver than a bbolt file with the others. */
  readonly #files: StoredFiles | undefined;
  #planning: Promise<unknown> = Promise.resolve();
  #chunks: AsyncGenerator<Buffer, void, undefined> | undefined;

  constructor(backend: Backend) {
    this.#rows = backend.snapshot();
    const { files } = this.#rows;
    this.#files = files && backend.droppedBytes > files.rowBytes ? undefined : files;
  }

  /**
   * Lays the file out, then calls `checkSendable`, which throws if the store must not be sent. Called once.
   * Resolves with the file and its size. Rejects with the errors of the store and of `checkSendable`, and with the signal's reason.
   * If a block of the store is damaged, the chunks end with an error before its rows.
   * `takesSegments` says whether the receiver knows SEGMENTS_FORMAT, and `received` what it has from an earlier attempt.
   */
  async prepare(
    signal: AbortSignal,
    checkSendable: () => void = () => undefined,
    takesSegments = false,
    received: readonly ReceivedFile[] = [],
  ): Promise<{ readonly bytes: number; readonly chunks: AsyncIterable<Buffer>; readonly hasSegments: boolean }> {
    const files = takesSegments ? this.#files?.after(received) : undefined;
    const rest = files?.without(this.#rows) ?? this.#rows;
    const prepared = planBolt(rest, signal).then((plan) => {
      checkSendable();
      const bolt = writeBolt(plan, rest);
      this.#chunks = files === undefined ? bolt : withSegments(files, bolt);
      const bytes = plan.bytes + (files === undefined ? 0 : SEGMENTS_FORMAT.length + files.bytes);
      return { bytes, chunks: this.#chunks, hasSegments: files !== undefined };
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

async function* withSegments(files: StoredFiles, bolt: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  yield Buffer.from(SEGMENTS_FORMAT);
  yield* files.chunks();
  yield* bolt;
}

/** A file cannot become the state of a member. The fault is in the file, not in this member. */
export class StoreFileError extends Error {
  override readonly name = "StoreFileError";
}

/** Stages the segments of `input` in an empty store, and writes its bbolt file to `file`. Rejects with StoreFileError. */
export async function saveStore(input: ChunkReader, backend: Backend, file: DiskFile): Promise<void> {
  if (await input.skip(Buffer.from(SEGMENTS_FORMAT))) {
    const check = (value: Uint8Array) => orStoreFileError(() => indexedFields(value));
    await backend.loadFiles(input, check).catch((error: unknown) => {
      throw error instanceof DamageError || error instanceof DecodeError ? new StoreFileError(error.message) : error;
    });
  }
  const memory = Buffer.allocUnsafeSlow(WRITE_BYTES);
  for (let bytes = 0, read = WRITE_BYTES; read === WRITE_BYTES; bytes += read) {
    read = await input.read(memory);
    if (read > 0) await file.write(memory.subarray(0, read), bytes);
  }
}

/**
 * Copies the state of a running member into a new store, from which another member will continue. Rejects with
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
