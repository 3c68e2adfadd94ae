import * as http from "node:http";
import type { Timer } from "../../platform/env.ts";
import { requestPlace } from "./dialer.ts";
import { requestHeaders } from "./headers.ts";
import { collect, describe } from "./http-client.ts";
import { messageEncoder } from "./message-frames.ts";
import type { Reachability } from "./reachability.ts";
import type { DialerOptions } from "./stream-dialer.ts";
import { type HttpHeaders, type OutgoingSnapshot, PeerCallError } from "./transport.ts";

export interface SnapshotUploadOptions extends Pick<DialerOptions, "env" | "limits" | "identity" | "dialer" | "urls"> {
  readonly reachability: Reachability;
  /** Its reason is the text of the error. */
  readonly signal: AbortSignal;
}

/** The response of the receiver. */
export interface SnapshotAnswer {
  readonly status: number;
  readonly headers: HttpHeaders;
  readonly text: string;
  readonly sentBytes: number;
}

export const SNAPSHOT_PATH = "/raft/snapshot";
export const SEGMENTS_PATH = "/quorate/segments";
const REFUSAL_BYTES = 4 * 1024;
/** The size of one write to the socket. */
const PIECE_BYTES = 256 * 1024;

/** Sends a snapshot over its own connection. Resolves with any HTTP status, or rejects with PeerCallError. */
export async function uploadSnapshot(
  options: SnapshotUploadOptions,
  snapshot: OutgoingSnapshot,
): Promise<SnapshotAnswer> {
  const { urls, signal } = options;
  const file = new Source(snapshot.file);
  try {
    const message = messageEncoder().encode([snapshot.message]);
    const path = snapshot.hasSegments === true ? SEGMENTS_PATH : SNAPSHOT_PATH;
    let failure = new PeerCallError("the member has no peer URLs", false);
    for (const url of urls.inOrder()) {
      try {
        return await new Promise(
          (resolve, reject) => new Attempt({ ...options, path }, url, message, file, { resolve, reject }),
        );
      } catch (error) {
        if (!(error instanceof PeerCallError) || file.hasFailed || signal.aborted) throw error;
        urls.failed(url);
        if (file.wasAsked) throw error;
        failure = error;
      }
    }
    throw failure;
  } finally {
    file.release();
  }
}

/** Releases the file of a snapshot that will not be read. */
export function releaseFile(file: AsyncIterable<Uint8Array>): void {
  new Source(file).release();
}

class Source {
  readonly #file: AsyncIterator<Uint8Array>;
  wasAsked = false;
  hasFailed = false;

  constructor(file: AsyncIterable<Uint8Array>) {
    this.#file = file[Symbol.asyncIterator]();
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    this.wasAsked = true;
    try {
      return await this.#file.next();
    } catch (error) {
      this.hasFailed = true;
      throw error;
    }
  }

  /** Not awaited, because the file may still be reading a piece. */
  release(): void {
    // The outcome of the transfer does not depend on this.
    this.#file.return?.().catch(() => undefined);
  }
}

interface Settle {
  resolve(answer: SnapshotAnswer): void;
  reject(error: PeerCallError): void;
}

type Phase = "dialling" | "uploading" | "waiting" | "answered";

/**
 * One request to one URL. The request is ended only after the whole file was written. Otherwise the receiver sees that
 * it broke off.
 */
class Attempt {
  readonly #options: SnapshotUploadOptions;
  readonly #what: string;
  readonly #request: http.ClientRequest;
  #phase: Phase = "dialling";
  /** When the phase began, or when data was last transferred in it. */
  #movedAt: number;
  #sentBytes = 0;
  #timer: Timer | undefined;
  #over = false;
  #drained: () => void = () => undefined;
  readonly #settle: Settle;

  /** Throws PeerCallError if the URL cannot be dialled. */
  constructor(
    options: SnapshotUploadOptions & { readonly path: string },
    url: string,
    message: Buffer,
    file: Source,
    settle: Settle,
  ) {
    const { env, identity, dialer, signal, path } = options;
    this.#options = options;
    this.#what = `${url}${path}`;
    this.#movedAt = env.now();
    this.#settle = settle;
    const headers = { ...requestHeaders(identity), "Content-Type": "application/octet-stream" };
    const address = dialer.addressOf(url);
    const request = http.request({
      ...requestPlace(address),
      method: "POST",
      path,
      headers,
      createConnection: () => dialer.dial(address),
    });
    this.#request = request;
    request.on("error", (error) => this.#broke(describe(error), error));
    request.on("close", () => this.#broke("the connection broke off"));
    request.on("drain", () => this.#drained());
    request.on("response", (response) => this.#answered(response));
    request.on("socket", (socket) => {
      dialer.whenReady(socket, () => {
        this.#enter("uploading");
        void this.#upload(message, file);
      });
    });
    request.on("finish", () => {
      if (this.#phase === "uploading") this.#enter("waiting");
    });
    signal.onabort = () => this.#fail(signal.reason);
    request.flushHeaders();
    this.#scheduleCheck();
  }

  #fail(reason: string, cause?: unknown): void {
    if (this.#over) return;
    this.#end();
    this.#settle.reject(new PeerCallError(`${this.#what}: ${reason}`, this.#phase !== "dialling", cause));
  }

  /** After the response has begun, the connection may close at any time. */
  #broke(reason: string, cause?: unknown): void {
    if (this.#phase !== "answered") this.#fail(reason, cause);
  }

  #end(): void {
    this.#over = true;
    this.#timer?.cancel();
    this.#request.destroy();
    this.#drained();
  }

  get #isWanted(): boolean {
    return !this.#over && this.#phase === "uploading";
  }

  async #upload(message: Buffer, file: Source): Promise<void> {
    await this.#write(message);
    while (this.#isWanted) {
      let next: IteratorResult<Uint8Array>;
      try {
        next = await file.next();
      } catch (error) {
        if (this.#isWanted) this.#fail(`the file could not be read: ${describe(error)}`, error);
        return;
      }
      if (!this.#isWanted) return;
      this.#movedAt = this.#options.env.now();
      if (next.done === true) {
        this.#request.end();
        return;
      }
      await this.#write(next.value);
    }
  }

  async #write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length && this.#isWanted; at += PIECE_BYTES) {
      const piece = bytes.subarray(at, at + PIECE_BYTES);
      this.#sentBytes += piece.length;
      if (this.#request.write(piece)) continue;
      await new Promise<void>((resolve) => {
        this.#drained = resolve;
      });
      this.#movedAt = this.#options.env.now();
    }
  }

  /** The response may arrive before the whole file was sent. The rest of the file is not needed then. */
  #answered(response: http.IncomingMessage): void {
    this.#enter("answered");
    this.#drained();
    collect(response, REFUSAL_BYTES, (body) => {
      if (this.#over) return;
      this.#end();
      const text = body?.toString("utf8").trim() ?? "";
      const { statusCode: status = 0, headers } = response;
      this.#settle.resolve({ status, headers, text, sentBytes: this.#sentBytes });
    });
  }

  #enter(phase: Phase): void {
    if (this.#over) return;
    this.#phase = phase;
    this.#movedAt = this.#options.env.now();
    this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    const { env } = this.#options;
    this.#timer?.cancel();
    // If the event loop was blocked, data of the peer may be waiting in the socket. So read it first.
    this.#timer = env.setTimer(
      () => env.nextTurn(() => this.#checkDeadline()),
      Math.max(1, this.#deadline() - env.now()),
    );
  }

  #checkDeadline(): void {
    if (this.#over) return;
    if (this.#options.env.now() < this.#deadline()) this.#scheduleCheck();
    else if (this.#phase === "dialling") this.#fail("dial timed out");
    else if (this.#phase === "uploading") this.#fail("no data was transferred");
    else if (this.#phase === "answered") this.#fail("the response was not completed");
    else this.#fail("no response, and the peer is inactive");
  }

  #deadline(): number {
    const { env, limits, reachability } = this.#options;
    switch (this.#phase) {
      case "dialling":
        return this.#movedAt + limits.answerTimeoutMs;
      case "uploading":
      case "answered":
        return this.#movedAt + limits.snapshotIdleMs;
      case "waiting":
        return Math.max(this.#movedAt, reachability.silentSince ?? env.now()) + limits.snapshotIdleMs;
    }
  }
}
