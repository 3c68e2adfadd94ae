import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { assert } from "../../../raft/assert.ts";
import type { Message } from "../../../raft/types.ts";
import type { Env, Timer } from "../../platform/env.ts";
import { microtask } from "../../platform/microtask.ts";
import { asChunk, CHUNK_HEAD_BYTES, CHUNK_TAIL_BYTES } from "./chunk-writing.ts";
import type { FrameEncoder } from "./frames.ts";
import type { PeerLimits } from "./limits.ts";
import { messageBytes } from "./message-size.ts";

/** A write may have to wait until the kernel has sent this much: a third of the largest send buffer of Linux. */
const KERNEL_BACKLOG_BYTES = 1_400_000;

export interface WriterHooks {
  /** When this member last received anything from the peer. */
  heardAt(): number;
  onWritten(bytes: number): void;
  /** Called once, but not if `close` ended the stream. */
  onClose(reason: string): void;
}

/**
 * Writes a stream that a peer has dialled.
 *
 * Messages are queued unencoded. There is only one write in flight. All messages that were queued in the same turn, or
 * during the previous write, are sent in the next write. So the length of the queue is all that needs a limit.
 *
 * Each chunk of the body is one buffer that is written directly to the socket. ServerResponse would write three buffers
 * per chunk. It only writes the headers and the end of the body.
 */
export class StreamWriter {
  readonly #env: Env;
  readonly #limits: PeerLimits;
  readonly #encoder: FrameEncoder;
  readonly #response: ServerResponse;
  readonly #socket: Socket;
  readonly #linkHeartbeat: Buffer;
  readonly #hooks: WriterHooks;
  #queue: Message[] = [];
  #queuedBytes = 0;
  #flushScheduled = false;
  #writingSince: number | undefined;
  #writingBytes = 0;
  #tick: Timer;
  #finishing = false;
  #closed = false;

  /** The headers of `response` must have been sent, with a chunked body. */
  constructor(env: Env, limits: PeerLimits, encoder: FrameEncoder, response: ServerResponse, hooks: WriterHooks) {
    this.#env = env;
    this.#limits = limits;
    this.#encoder = encoder;
    const { socket, headersSent } = response;
    assert(socket !== null && headersSent, "a stream's head has left before its messages");
    this.#response = response;
    this.#socket = socket;
    this.#linkHeartbeat = asChunk(
      Buffer.concat([Buffer.alloc(CHUNK_HEAD_BYTES), encoder.linkHeartbeat, Buffer.alloc(CHUNK_TAIL_BYTES)]),
    );
    this.#hooks = hooks;
    response.on("error", (error) => this.#fail(error.message));
    response.on("close", () => this.#fail("closed by the peer"));
    this.#tick = this.#setTick();
  }

  /** Returns false if the message was dropped. */
  enqueue(message: Message, queueBytes: number): boolean {
    const bytes = messageBytes(message);
    const full =
      this.#queue.length >= this.#limits.streamQueueMessages ||
      (this.#queue.length > 0 && this.#queuedBytes + bytes > queueBytes);
    if (this.#closed || this.#finishing || full) return false;
    this.#queue.push(message);
    this.#queuedBytes += bytes;
    if (!this.#flushScheduled && this.#writingSince === undefined) {
      this.#flushScheduled = true;
      microtask(() => {
        this.#flushScheduled = false;
        this.#flush();
      });
    }
    return true;
  }

  /** Sends the queued messages, then ends the stream. A write still has its timeout. */
  finish(): void {
    this.#finishing = true;
    this.#flush();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#tick.cancel();
    this.#queue = [];
    this.#response.destroy();
  }

  #flush(): void {
    if (this.#closed || this.#writingSince !== undefined) return;
    if (this.#queue.length === 0) {
      if (this.#finishing) this.#end();
      return;
    }
    const encoded = this.#encoder.encode(this.#takeChunk(), CHUNK_HEAD_BYTES, CHUNK_TAIL_BYTES);
    this.#write(asChunk(encoded), encoded.length - CHUNK_HEAD_BYTES - CHUNK_TAIL_BYTES);
  }

  #end(): void {
    this.#closed = true;
    this.#tick.cancel();
    this.#response.end();
  }

  /** Removes at least one message from the queue, and as many as fit into one write. */
  #takeChunk(): readonly Message[] {
    if (this.#queuedBytes <= this.#limits.writeChunkBytes) {
      const all = this.#queue;
      this.#queue = [];
      this.#queuedBytes = 0;
      return all;
    }
    let count = 0;
    let bytes = 0;
    for (const message of this.#queue) {
      const more = messageBytes(message);
      if (count > 0 && bytes + more > this.#limits.writeChunkBytes) break;
      bytes += more;
      count++;
    }
    this.#queuedBytes -= bytes;
    return this.#queue.splice(0, count);
  }

  #write(chunk: Buffer, bytes: number): void {
    this.#writingSince = this.#env.now();
    this.#writingBytes = bytes;
    this.#socket.write(chunk, (error) => {
      if (error !== undefined && error !== null) {
        this.#fail(error.message);
        return;
      }
      this.#hooks.onWritten(bytes);
      this.#writingSince = undefined;
      this.#flush();
    });
  }

  /** The next tick is after a third of the read timeout, or at the deadline of the current write if that is earlier. */
  #setTick(): Timer {
    const interval = this.#limits.readTimeoutMs / 3;
    const untilDeadline =
      this.#writingSince === undefined ? interval : this.#deadline(this.#writingSince) - this.#env.now();
    // If the event loop was blocked, the write may have finished meanwhile. So let it report that first.
    return this.#env.setTimer(
      () => this.#env.nextTurn(() => this.#ticked()),
      Math.max(1, Math.min(interval, untilDeadline)),
    );
  }

  #ticked(): void {
    if (this.#closed) return;
    if (this.#writingSince === undefined) {
      if (this.#queue.length === 0) this.#write(this.#linkHeartbeat, this.#encoder.linkHeartbeat.length);
    } else if (this.#env.now() >= this.#deadline(this.#writingSince)) {
      this.#fail("the peer does not read");
      return;
    }
    this.#tick = this.#setTick();
  }

  /**
   * A write to a slow link takes long, so it goes on while the peer is heard. That peer replaces a stream that makes no progress.
   * The time is still limited, because the peer may be unable to dial.
   */
  #deadline(since: number): number {
    const { writeTimeoutMs, slowestBytesPerMs } = this.#limits;
    const latest = since + (KERNEL_BACKLOG_BYTES + this.#writingBytes) / slowestBytesPerMs;
    return Math.min(Math.max(since, this.#hooks.heardAt()), latest) + writeTimeoutMs;
  }

  #fail(reason: string): void {
    if (this.#closed) return;
    this.close();
    this.#hooks.onClose(reason);
  }
}
