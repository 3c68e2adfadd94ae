import { createHash, type Hash } from "node:crypto";
import { isStoreDamage } from "../../../../storage/store/errors.ts";
import { errors } from "../../../api/errors.ts";
import type { Env } from "../../../platform/env.ts";
import type { Limits } from "../../config/limits.ts";
import { OutgoingStore } from "../../datadir/files/store-file.ts";
import type { Replicator } from "../replicator.ts";
import type { Scope } from "../scope.ts";
import { ThreadedHash } from "./threaded-hash.ts";

/** Size of a piece, as in etcd (N-7). */
const PIECE_BYTES = 32_768;
/** While entries are applied, the work on a file alternates with pauses. */
const WORK_MS = 1;
const PAUSE_MS = 2;
/** The pauses end when no entry was applied for this time. */
const QUIET_MS = 50;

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

export interface DatabasesDeps extends Pick<Replicator, "env" | "scope" | "log" | "observer" | "backend"> {
  readonly limits: Limits;
  readonly machine: { readonly appliedIndex: number };
}

/** Opens database files for clients (N-7), a bounded number at a time. `stop` closes them. */
export class Databases {
  readonly #deps: DatabasesDeps;
  readonly #scope: Scope;
  readonly #open = new Set<DatabaseFile>();

  constructor(deps: DatabasesDeps) {
    this.#deps = deps;
    this.#scope = deps.scope.child();
  }

  /** Rejects with an ApiError (too many requests, stopped), with the signal's reason, or with an error of the store. */
  async open(callerSignal: AbortSignal, takesSegments = false): Promise<DatabaseFile> {
    const { env, observer, backend, limits, machine } = this.#deps;
    this.#scope.signal.throwIfAborted();
    if (this.#open.size >= limits.openDatabases) throw errors.tooManyRequests;
    const signal = AbortSignal.any([callerSignal, this.#scope.signal]);
    const openedAt = env.now();
    const store = new OutgoingStore(backend);
    const giveWay = givingWay(env, this.#scope, machine);
    let pieces: ReturnType<typeof piecesOf> | undefined;
    let thread: Promise<ThreadedHash | undefined> | undefined;
    let closing: Promise<void> | undefined;
    const close = async (): Promise<void> => {
      try {
        // Waits for a read in progress.
        await pieces?.return();
        await (await thread)?.close();
        await store.close();
      } finally {
        this.#open.delete(file);
        observer.storeSnapshots.observe((env.now() - openedAt) / 1_000);
      }
    };
    const file: DatabaseFile = {
      async next() {
        await giveWay();
        signal.throwIfAborted();
        const piece = await pieces
          ?.next()
          .catch((error: unknown) => Promise.reject(isStoreDamage(error) ? errors.damagedData : error));
        signal.throwIfAborted();
        return piece?.value ?? undefined;
      },
      close: () => (closing ??= close()),
    };
    this.#open.add(file);
    try {
      const { bytes, chunks } = await store.prepare(signal, undefined, takesSegments);
      signal.throwIfAborted();
      // Further backups at the same time get no thread, because each thread takes memory.
      if (bytes >= limits.threadedHashBytes && this.#open.size === 1) thread = this.#startThread();
      pieces = piecesOf(bytes, chunks, (await thread) ?? createHash("sha256"), signal);
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  #startThread(): Promise<ThreadedHash | undefined> {
    return ThreadedHash.start().catch((error: unknown) => {
      this.#deps.log.warn({ error: String(error) }, "could not start a thread for a backup, which will take longer");
      return undefined;
    });
  }

  /** Resolves when no file reads the store any more. */
  async stop(): Promise<void> {
    this.#scope.end();
    await Promise.all([...this.#open].map((file) => file.close()));
  }
}

/**
 * Returns a function to await before each piece. A write takes about four turns of the event loop, and without pauses it would
 * wait for a part of the file in each of them.
 */
function givingWay(env: Env, scope: Scope, machine: DatabasesDeps["machine"]): () => Promise<void> {
  let applied = machine.appliedIndex;
  let busyUntil = 0;
  let resumedAt = env.now();
  return async () => {
    const now = env.now();
    if (machine.appliedIndex !== applied) busyUntil = now + QUIET_MS;
    applied = machine.appliedIndex;
    if (now >= busyUntil || now - resumedAt < WORK_MS) return;
    await scope.sleep(PAUSE_MS);
    resumedAt = env.now();
  };
}

async function* piecesOf(
  fileBytes: number,
  chunks: AsyncIterable<Buffer>,
  hash: Hash | ThreadedHash,
  signal: AbortSignal,
): AsyncGenerator<DatabasePiece, void, undefined> {
  let remainingBytes = fileBytes;
  let parts: Buffer[] = [];
  let filled = 0;
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    for (let at = 0; at < chunk.length; ) {
      const part = chunk.subarray(at, at + PIECE_BYTES - filled);
      parts.push(part);
      at += part.length;
      filled += part.length;
      if (filled < PIECE_BYTES && filled < remainingBytes) continue;
      const bytes = parts.length === 1 ? part : Buffer.concat(parts);
      await hash.update(bytes);
      remainingBytes -= filled;
      yield { bytes, remainingBytes };
      [parts, filled] = [[], 0];
    }
  }
  yield { bytes: await hash.digest(), remainingBytes };
}
