import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { Env, Timer } from "../../env.ts";
import { setCommonName } from "../../tls/identity.ts";
import { Kind, type Outbox, SMALL_WINDOW_BYTES, type Windows } from "./messages.ts";

/** The main thread's side of an I/O thread. */
export interface Relay {
  readonly env: Env;
  readonly outbox: Outbox;
  readonly windows: Windows;
  /** Called once for each socket, when it is destroyed. */
  release(): void;
}

type Done = (error?: Error | null) => void;

/**
 * Stands for a socket that an I/O thread has. It has the members of a socket that the servers for HTTP/2, HTTP/1 and WebSockets use.
 *
 * Small writes end at once. When they add up to a window, a write ends only when the kernel has all bytes. So the bytes that a
 * slow client has not taken count in `writableLength`, except for one small window.
 */
export class RelayedSocket extends Duplex {
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  encrypted = false;
  readonly #id: number;
  readonly #relay: Relay;
  readonly #serve: (socket: Socket) => void;
  /** Written bytes of which the thread has not said that the kernel has them. */
  #unconfirmedBytes = 0;
  /** The size of the record for which `#onWritten` waits. */
  #awaitedBytes = 0;
  #onWritten: Done | undefined;
  /** Received bytes that still count in the thread's window. */
  #receivedBytes = 0;
  #timer: Timer | undefined;

  /** `serve` is called after the TLS handshake, if the connection has one. */
  constructor(id: number, accepted: Socket, relay: Relay, serve: (socket: Socket) => void) {
    super({ allowHalfOpen: false });
    this.remoteAddress = accepted.remoteAddress;
    this.remotePort = accepted.remotePort;
    this.localAddress = accepted.localAddress;
    this.localPort = accepted.localPort;
    this.#id = id;
    this.#relay = relay;
    this.#serve = serve;
  }

  get asSocket(): Socket {
    return this as Duplex as Socket;
  }

  onRecord(kind: number, bytes: Buffer): void {
    switch (kind) {
      case Kind.data:
        this.#receivedBytes += bytes.length;
        this.push(bytes);
        this.#reportTaken();
        return;
      case Kind.end:
        this.push(null);
        // As with a socket, this emits "end" even during a pause, unless bytes are unread.
        this.read(0);
        return;
      case Kind.written:
        this.#unconfirmedBytes = 0;
        this.#stopWaiting()?.();
        return;
      default:
        this.encrypted = kind !== Kind.plain;
        if (kind === Kind.verified) setCommonName(this.asSocket, bytes.toString());
        this.#serve(this.asSocket);
    }
  }

  /** The HTTP/1 server sets a timeout only between two requests, so traffic does not restart it. */
  setTimeout(delayMs: number): this {
    this.#timer?.cancel();
    if (delayMs > 0 && !this.destroyed) this.#timer = this.#relay.env.setTimer(() => this.emit("timeout"), delayMs);
    return this;
  }

  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once("finish", () => this.destroy());
  }

  /** A stream calls this for the bytes that have arrived during a pause. */
  override read(size?: number): unknown {
    const chunk: unknown = super.read(size);
    this.#reportTaken();
    return chunk;
  }

  override _read(): void {
    // The thread sends without being asked.
  }

  /** Lets the thread read on. It stops by itself when its window is full. */
  #reportTaken(): void {
    const takenBytes = this.#receivedBytes - this.readableLength;
    if (takenBytes < SMALL_WINDOW_BYTES / 2 || this.isPaused() || this.destroyed) return;
    const count = Buffer.allocUnsafe(4);
    count.writeUInt32LE(takenBytes);
    this.#receivedBytes -= takenBytes;
    this.#relay.outbox.add(Kind.taken, this.#id, count);
  }

  override _write(chunk: Buffer, _: string, done: Done): void {
    if (this.#unconfirmedBytes + chunk.length > SMALL_WINDOW_BYTES) return void this.#send([chunk], done);
    this.#unconfirmedBytes += chunk.length;
    this.#relay.outbox.add(Kind.data, this.#id, chunk);
    done();
  }

  override _writev(writes: { chunk: Buffer }[], done: Done): void {
    this.#send(
      writes.map(({ chunk }) => chunk),
      done,
    );
  }

  override _final(done: Done): void {
    this.#onWritten = done;
    this.#relay.outbox.add(Kind.end, this.#id);
  }

  override _destroy(error: Error | null, done: Done): void {
    this.#timer?.cancel();
    this.#relay.outbox.add(this.#awaitedBytes === 0 ? Kind.close : Kind.abort, this.#id);
    const onWritten = this.#stopWaiting();
    this.#relay.release();
    onWritten?.(error ?? new Error("the connection is closed"));
    done(error);
  }

  /** Sends one window of the chunks at a time. */
  #send(chunks: readonly Buffer[], done: Done): void {
    const { outbox, windows } = this.#relay;
    const total = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    const length = Math.min(total, windows.bytes);
    this.#unconfirmedBytes += total;
    const isAwaited = this.#unconfirmedBytes > SMALL_WINDOW_BYTES || length < total;
    outbox.begin(isAwaited ? Kind.awaitedData : Kind.data, this.#id, length);
    const rest: Buffer[] = [];
    let room = length;
    for (const chunk of chunks) {
      const fits = chunk.length <= room;
      if (room > 0) outbox.append(fits ? chunk : chunk.subarray(0, room));
      if (!fits) rest.push(chunk.subarray(room));
      room = Math.max(0, room - chunk.length);
    }
    if (!isAwaited) return void done();
    windows.count(0, length);
    this.#awaitedBytes = length;
    this.#onWritten = (error) => (error || rest.length === 0 ? done(error) : this.#send(rest, done));
  }

  #stopWaiting(): Done | undefined {
    const onWritten = this.#onWritten;
    this.#relay.windows.count(this.#awaitedBytes, 0);
    this.#awaitedBytes = 0;
    this.#onWritten = undefined;
    return onWritten;
  }
}
