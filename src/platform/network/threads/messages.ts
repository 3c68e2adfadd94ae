/** What the main thread and an I/O thread send each other. An ArrayBuffer contains the records of many connections. */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Logger } from "../../logging/log.ts";
import type { TlsConfig } from "../../tls/tls-config.ts";
import type { Contents } from "../../tls/tls-files.ts";
import type { Schemes } from "../entrance.ts";

export interface ThreadData {
  readonly endpoint: string;
  readonly handshakeTimeoutMs: number;
  readonly tls:
    | { readonly config: TlsConfig; readonly protocols: readonly string[] | undefined; readonly contents: Contents }
    | undefined;
}

export interface Arrival {
  readonly schemes: Schemes;
  readonly isReady: boolean;
}

export interface Adoption extends Arrival {
  readonly id: number;
  readonly socket: Socket;
  /** The TLS files, if they have changed since the thread last got them. */
  readonly contents: Contents | undefined;
}

export type Report =
  | { readonly level: keyof Logger; readonly fields: object; readonly msg: string }
  | { readonly denial: [address: string, error: string, serverName: TLSSocket["servername"]] };

/** The kinds of records. Only those that mention bytes have any. */
export const Kind = {
  /** Both directions: bytes of the connection. */
  data: 0,
  /** Both directions: no more data follows. The thread answers with `written`. */
  end: 1,

  /** To the thread: bytes of the connection. The thread answers with `written`. */
  awaitedData: 2,
  /** To the thread: the server has taken this many more bytes, as a 32-bit number. */
  taken: 3,
  /** To the thread: close the connection after a short time for its last data. */
  close: 4,
  /** To the thread: close the connection at once. */
  abort: 5,

  /** From the thread: the connection can be served. `verified` has the bytes of the common name. */
  plain: 6,
  encrypted: 7,
  verified: 8,
  /** From the thread: the kernel has everything so far. */
  written: 9,
  /** From the thread: the last record of each connection. Its file is closed. */
  closed: 10,
} as const;

/** Each connection may have this much in flight in each direction, so that slow clients cannot block the others. */
export const SMALL_WINDOW_BYTES = 16 << 10;
const LARGE_WINDOW_BYTES = 512 << 10;
/** For the large windows of one thread in one direction. */
const SHARED_BYTES = 4 << 20;

/** Limits the bytes in flight in one direction. */
export class Windows {
  #sharedBytes = 0;

  /** The most that one connection may have in flight now. */
  get bytes(): number {
    return this.#sharedBytes < SHARED_BYTES ? LARGE_WINDOW_BYTES : SMALL_WINDOW_BYTES;
  }

  /** Must be called when the bytes in flight of a connection change. */
  count(before: number, after: number): void {
    this.#sharedBytes += Math.max(after, SMALL_WINDOW_BYTES) - Math.max(before, SMALL_WINDOW_BYTES);
  }
}

/** The kind, the id of the connection, and the number of bytes. */
const HEAD_BYTES = 9;
const NO_BYTES = Buffer.alloc(0);

/** Collects records, and sends them as one message. */
export class Outbox {
  readonly #buffer = Buffer.allocUnsafeSlow(2 * LARGE_WINDOW_BYTES);
  readonly #post: (records: ArrayBuffer) => void;
  readonly #later: (flush: () => void) => void;
  #at = 0;

  constructor(post: (records: ArrayBuffer) => void, later: (flush: () => void) => void) {
    this.#post = post;
    this.#later = later;
  }

  /** Copies the bytes, which must fit into a window. */
  add(kind: number, id: number, bytes: Uint8Array = NO_BYTES): void {
    this.begin(kind, id, bytes.length);
    this.append(bytes);
  }

  /** The caller must append exactly `length` bytes at once. */
  begin(kind: number, id: number, length: number): void {
    const buffer = this.#buffer;
    if (this.#at + HEAD_BYTES + length > buffer.length) this.#flush();
    if (this.#at === 0) this.#later(this.#flush);
    buffer[this.#at] = kind;
    buffer.writeUInt32LE(id, this.#at + 1);
    this.#at = buffer.writeUInt32LE(length, this.#at + 5);
  }

  append(bytes: Uint8Array): void {
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  readonly #flush = (): void => {
    if (this.#at === 0) return;
    const records = this.#buffer.buffer.slice(0, this.#at) as ArrayBuffer;
    this.#at = 0;
    this.#post(records);
  };
}

/** Each record gets a buffer of its own. Otherwise a slow connection would keep the bytes of all others in memory. */
export function readRecords(records: ArrayBuffer, onRecord: (kind: number, id: number, bytes: Buffer) => void): void {
  const buffer = Buffer.from(records);
  for (let at = 0; at < buffer.length; ) {
    const length = buffer.readUInt32LE(at + 5);
    const start = at + HEAD_BYTES;
    const bytes = length === 0 ? NO_BYTES : Buffer.allocUnsafeSlow(length);
    buffer.copy(bytes, 0, start, start + length);
    onRecord(buffer[at] as number, buffer.readUInt32LE(at + 1), bytes);
    at = start + length;
  }
}
