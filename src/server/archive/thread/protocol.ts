/** The messages between threaded-archive.ts and its thread. */
import type { ArchivePlace } from "../../config/archive.ts";
import type { Page, Stored } from "../archive.ts";
import type { Keys } from "./packing.ts";

export interface ThreadSettings extends Keys {
  readonly place: ArchivePlace;
}

export interface ThreadData extends ThreadSettings {
  readonly hasAnswered: boolean;
  /** Whether lists wait out an outage, as downloads do. */
  readonly listsWait: boolean;
}

/** The thread will repeat a request that has failed. */
export interface Retry {
  readonly problem: string;
}

/** The caller numbers its transfers. Each has one call at a time, so the reply to `write` is the flow control. */
export interface Calls {
  /** Rejects if a key is invalid. Returns `Archive.keyProblem`. */
  check(): Promise<string | undefined>;
  list(folder: string, after: string): Promise<Page>;
  checksum(path: string): Promise<string>;
  remove(path: string): Promise<void>;
  /** The first call begins the upload. A call without a chunk completes it. */
  write(transfer: number, path: string, chunk: Uint8Array | undefined): Promise<Stored | undefined>;
  /** The first call begins the download. Returns undefined at the end. */
  read(transfer: number, path: string): Promise<Uint8Array | undefined>;
  /** Must end each transfer. It abandons one that is incomplete. */
  close(transfer: number): Promise<void>;
}

export interface Call {
  readonly id: number;
  readonly method: keyof Calls;
  readonly args: readonly unknown[];
}

export interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: { readonly message: string; readonly badPath: string | undefined; readonly isWrongKey?: boolean };
}

export const CHUNK_BYTES = 512 << 10;

/** Chunks have their own memory (storage.ts), so they move without a copy. */
export const movable = (value: unknown): ArrayBuffer[] =>
  value instanceof Uint8Array ? [value.buffer as ArrayBuffer] : [];
