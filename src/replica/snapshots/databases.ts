import { createHash } from "node:crypto";
import type { Backend } from "../../../storage/backend.ts";
import { errors } from "../../api/errors.ts";
import { OutgoingStore } from "../../datadir/store-file.ts";

/** Size of a piece, as in etcd (N-7). */
const PIECE_BYTES = 32_768;

/** A part of the file. The last piece is the SHA-256 of all others. */
export interface DatabasePiece {
  readonly bytes: Uint8Array;
  /** Size of the rest of the file after this piece. */
  readonly remainingBytes: number;
}

/** A snapshot of the store as a database file. It is generated while it is read, in bounded memory. */
export interface DatabaseFile {
  /**
   * Returns undefined after the last piece. Rejects with errors.stopped if the member stops, or with the signal's
   * reason.
   */
  next(): Promise<DatabasePiece | undefined>;
  /** Releases the snapshot of the store. Idempotent. */
  close(): Promise<void>;
}

/** Called when a file is opened. The returned function is called when it is closed. */
export type OnOpen = () => () => void;

/** Opens database files for clients (N-7), a bounded number at a time. `stop` closes them. */
export class Databases {
  readonly #backend: Backend;
  readonly #maxOpen: number;
  readonly #onOpen: OnOpen;
  readonly #stopping = new AbortController();
  readonly #open = new Set<OpenDatabase>();

  constructor(backend: Backend, maxOpen: number, onOpen: OnOpen = () => () => undefined) {
    this.#backend = backend;
    this.#maxOpen = maxOpen;
    this.#onOpen = onOpen;
  }

  /** Rejects with an ApiError (too many requests, stopped), with the signal's reason, or with an error of the store. */
  async open(signal: AbortSignal): Promise<DatabaseFile> {
    this.#stopping.signal.throwIfAborted();
    if (this.#open.size >= this.#maxOpen) throw errors.tooManyRequests;
    const either = AbortSignal.any([signal, this.#stopping.signal]);
    const onClosed = this.#onOpen();
    const file = new OpenDatabase(new OutgoingStore(this.#backend), either, () => {
      this.#open.delete(file);
      onClosed();
    });
    this.#open.add(file);
    try {
      await file.prepare();
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Resolves when no file reads the store any more. */
  async stop(): Promise<void> {
    this.#stopping.abort(errors.stopped);
    await Promise.all([...this.#open].map((file) => file.close()));
  }
}

class OpenDatabase implements DatabaseFile {
  readonly #store: OutgoingStore;
  readonly #signal: AbortSignal;
  readonly #onClosed: () => void;
  #pieces: AsyncGenerator<DatabasePiece, void, undefined> | undefined;
  #closing: Promise<void> | undefined;

  constructor(store: OutgoingStore, signal: AbortSignal, onClosed: () => void) {
    this.#store = store;
    this.#signal = signal;
    this.#onClosed = onClosed;
  }

  async prepare(): Promise<void> {
    const { bytes, chunks } = await this.#store.prepare(this.#signal);
    this.#pieces = pieces(bytes, chunks, this.#signal);
  }

  async next(): Promise<DatabasePiece | undefined> {
    this.#signal.throwIfAborted();
    const piece = await this.#pieces?.next();
    this.#signal.throwIfAborted();
    return piece?.value ?? undefined;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    try {
      // Waits for a read in progress.
      await this.#pieces?.return();
      await this.#store.close();
    } finally {
      this.#onClosed();
    }
  }
}

async function* pieces(
  fileBytes: number,
  chunks: AsyncIterable<Buffer>,
  signal: AbortSignal,
): AsyncGenerator<DatabasePiece, void, undefined> {
  const hash = createHash("sha256");
  let remainingBytes = fileBytes;
  let piece = Buffer.allocUnsafeSlow(PIECE_BYTES);
  let filled = 0;
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    for (let at = 0; at < chunk.length; ) {
      const copied = chunk.copy(piece, filled, at);
      at += copied;
      filled += copied;
      if (filled < PIECE_BYTES && filled < remainingBytes) continue;
      const bytes = piece.subarray(0, filled);
      hash.update(bytes);
      remainingBytes -= filled;
      yield { bytes, remainingBytes };
      // The caller owns the previous buffer now.
      piece = Buffer.allocUnsafeSlow(PIECE_BYTES);
      filled = 0;
    }
  }
  yield { bytes: hash.digest(), remainingBytes };
}
