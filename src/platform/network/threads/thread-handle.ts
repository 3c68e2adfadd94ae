import type { Socket } from "node:net";
import { nextTick } from "node:process";
import { Worker } from "node:worker_threads";
import type { Env } from "../../env.ts";
import type { Logger } from "../../logging/log.ts";
import { threadProgram } from "../../process/thread-program.ts";
import type { Contents } from "../../tls/tls-files.ts";
import type { TlsGateOptions } from "../../tls/tls-gate.ts";
import {
  type Adoption,
  type Arrival,
  Kind,
  Outbox,
  type Report,
  readRecords,
  type ThreadData,
  Windows,
} from "./messages.ts";
import { type Relay, RelayedSocket } from "./relayed-socket.ts";

export interface ThreadOptions {
  readonly endpoint: string;
  readonly handshakeTimeoutMs: number;
  readonly env: Env;
  readonly logger: Logger;
}

/** Enough for all connections that a member accepts. Heap sizes on Node's command line take precedence. */
const HEAP_LIMITS = { maxYoungGenerationSizeMb: 12, maxOldGenerationSizeMb: 256 };
/** The longest wait for a thread to close its connections. */
const CLOSE_MS = 1_000;

/** One I/O thread, as the main thread sees it. */
export class ThreadHandle implements Relay {
  readonly env: Env;
  readonly outbox: Outbox;
  readonly windows = new Windows();
  readonly #logger: Logger;
  readonly #gate: TlsGateOptions | undefined;
  readonly #worker: Worker;
  readonly #exited: Promise<void>;
  /** The connections that the thread has not reported as closed. */
  readonly #sockets = new Map<number, RelayedSocket>();
  /** The TLS files that the thread has. */
  #contents: Contents | undefined;
  #lastId = 0;
  #closingCount = 0;
  #isClosing = false;

  /** `onExit` gets no error after `close`. The sockets are destroyed after it has returned. */
  constructor(options: ThreadOptions, gate: TlsGateOptions | undefined, onExit: (error: unknown) => void) {
    const { endpoint, handshakeTimeoutMs } = options;
    const tls = gate && {
      config: gate.files.config,
      protocols: gate.protocols,
      contents: gate.files.current().contents,
    };
    const worker = new Worker(threadProgram("io-thread"), {
      eval: true,
      execArgv: [],
      workerData: { endpoint, handshakeTimeoutMs, tls } satisfies ThreadData,
      resourceLimits: HEAP_LIMITS,
    });
    this.env = options.env;
    this.#logger = options.logger;
    this.#gate = gate;
    this.#worker = worker;
    this.#contents = tls?.contents;
    // The HTTP/2 server writes to all connections in one callback, so responses need not wait for another turn.
    this.outbox = new Outbox((records) => worker.postMessage(records, [records]), nextTick);
    let failure: unknown;
    worker.on("message", (message: ArrayBuffer | Report) => this.#onMessage(message));
    worker.on("error", (error) => {
      failure = error;
    });
    this.#exited = new Promise((resolve) => {
      worker.once("exit", (code) => {
        onExit(failure ?? (this.#isClosing ? undefined : `it exited with code ${code}`));
        for (const socket of this.#sockets.values()) socket.destroy();
        resolve();
      });
    });
  }

  get openCount(): number {
    return this.#sockets.size - this.#closingCount;
  }

  get closingCount(): number {
    return this.#closingCount;
  }

  /** Destroys `accepted`. Only the main thread reads the TLS files, so that all threads use the same ones. */
  adopt(accepted: Socket, arrival: Arrival, serve: (socket: Socket) => void): Socket {
    do this.#lastId = (this.#lastId + 1) >>> 0;
    while (this.#sockets.has(this.#lastId));
    const id = this.#lastId;
    const relayed = new RelayedSocket(id, accepted, this, serve);
    const current = arrival.schemes === "plain" ? this.#contents : this.#gate?.files.current().contents;
    const contents = current === this.#contents ? undefined : current;
    const adoption: Adoption = { ...arrival, id, socket: accepted, contents };
    // The types of Node do not know yet that a socket can be transferred.
    this.#worker.postMessage(adoption, [accepted as never]);
    this.#contents = current;
    this.#sockets.set(id, relayed);
    return relayed.asSocket;
  }

  release(): void {
    this.#closingCount++;
  }

  /** Ends the thread when it has sent the last data of its connections. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#endIfUnused();
    const timer = this.env.setTimer(() => void this.#worker.terminate(), CLOSE_MS);
    await this.#exited;
    timer.cancel();
  }

  #endIfUnused(): void {
    if (this.#isClosing && this.#sockets.size === 0) void this.#worker.terminate();
  }

  #onMessage(message: ArrayBuffer | Report): void {
    if ("denial" in message) this.#gate?.onDenied?.(...message.denial);
    else if ("level" in message) this.#logger[message.level](message.fields, message.msg);
    else readRecords(message, this.#onRecord);
  }

  readonly #onRecord = (kind: number, id: number, bytes: Buffer): void => {
    const socket = this.#sockets.get(id);
    if (socket === undefined) return;
    if (kind === Kind.closed) {
      socket.destroy();
      this.#sockets.delete(id);
      this.#closingCount--;
      this.#endIfUnused();
    } else if (!socket.destroyed) socket.onRecord(kind, bytes);
  };
}
