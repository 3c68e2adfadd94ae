import { PeerCallError } from "../../src/server/peer/transport.ts";
import type { NarrowLink } from "./narrow-link.ts";
import type { Owner, World } from "./world.ts";

/** A connection without progress ends after this time. */
const IDLE_MS = 5_000;
const LOOK_MS = 5;
/** The file is sent in pieces, so that a fault can happen in between. */
const PIECE_BYTES = 8_192;

export interface TransferDeps {
  readonly world: World;
  readonly sender: Owner;
  readonly receiver: Owner;
  /** The current transit time of a piece or of the response. Undefined if it never arrives. */
  readonly there: () => number | undefined;
  readonly back: () => number | undefined;
  /** The link to the receiver, while it has limits. */
  readonly narrowLink?: () => NarrowLink | undefined;
  /** Whether both processes run, as far as the sender knows. */
  readonly isOpen: () => boolean;
  readonly file: AsyncIterable<Uint8Array>;
  readonly signal: AbortSignal;
  /** Passes the file to the receiver. */
  readonly deliver: (file: AsyncIterable<Buffer>) => Promise<void>;
}

/** Between two pieces. As with TCP, they do not wait for each other to cover the distance. */
const LONGEST_GAP_MS = 100;

/** The transfer of one snapshot on its own connection. It arrives completely, or both sides notice that it does not. */
export class Transfer {
  readonly #deps: TransferDeps;
  readonly #pipe = new Pipe();
  #answer: { readonly error: unknown } | undefined;
  #isAnswerLost = false;

  constructor(deps: TransferDeps) {
    this.#deps = deps;
  }

  /** Resolves when the receiver has installed it. Rejects with PeerCallError. */
  async run(): Promise<void> {
    const { world, receiver, file } = this.#deps;
    try {
      await this.#moves(this.#deps.there, () => {
        this.#deps.deliver(this.#pipe.chunks()).then(
          () => this.#answered(undefined),
          (error: unknown) => this.#answered(error),
        );
      });
      for await (const chunk of file) {
        for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
          const piece = Buffer.from(chunk.subarray(at, at + PIECE_BYTES));
          const link = this.#deps.narrowLink?.();
          if (link !== undefined) await this.#passes(link, piece.length);
          await this.#moves(this.#deps.there, () => this.#pipe.push(piece), LONGEST_GAP_MS);
          await this.#until(() => this.#pipe.isEmpty || this.#answer !== undefined);
        }
      }
      await this.#moves(this.#deps.there, () => this.#pipe.end());
      await this.#until(
        () => this.#answer !== undefined,
        () => this.#mayStillAnswer(),
      );
    } catch (error) {
      world.schedule(receiver, LOOK_MS, "snapshot broke off", () => this.breakOff());
      throw error instanceof PeerCallError ? error : new PeerCallError(String(error), true, error);
    }
    const { error } = this.#answer ?? { error: undefined };
    if (error !== undefined) throw new PeerCallError(String(error), true, error);
  }

  /** The receiver gets nothing more. */
  breakOff(): void {
    this.#pipe.fail(new Error("the connection broke"));
  }

  #passes(link: NarrowLink, bytes: number): Promise<void> {
    const { world, sender } = this.#deps;
    return new Promise((resolve, reject) => {
      const stall = (): void => reject(new PeerCallError("the connection stalled", true));
      link.send({ bytes, onPassed: resolve, onLost: () => world.schedule(sender, 0, "snapshot stalls", stall) });
    });
  }

  async #moves(
    transit: () => number | undefined,
    arrive: () => void,
    longestMs = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    const { world, sender, receiver } = this.#deps;
    const ms = transit();
    if (ms === undefined) {
      await world.delay(sender, IDLE_MS, "snapshot stalls");
      throw new PeerCallError("the connection stalled", true);
    }
    await world.delay(sender, Math.min(ms, longestMs), "piece of a snapshot");
    this.#check();
    world.schedule(receiver, 0, "piece of a snapshot", arrive);
  }

  #answered(error: unknown): void {
    const { world, sender, back } = this.#deps;
    const ms = back();
    this.#isAnswerLost = ms === undefined;
    if (ms === undefined) return;
    world.schedule(sender, ms, "snapshot answered", () => {
      this.#answer = { error };
    });
  }

  /**
   * As in src/server/peer/snapshot-upload.ts, the sender waits for the response as long as the receiver is active. A sender that gave up would
   * release its log, and a receiver with a slow store would need one snapshot after another.
   */
  #mayStillAnswer(): boolean {
    const { world, receiver, back } = this.#deps;
    return !this.#isAnswerLost && !receiver.dead && receiver.heldUntil <= world.now && back() !== undefined;
  }

  async #until(isSo: () => boolean, waitsLonger = () => false): Promise<void> {
    const { world, sender } = this.#deps;
    for (let since = world.now; !isSo(); ) {
      this.#check();
      if (world.now > since + IDLE_MS) {
        if (!waitsLonger()) throw new PeerCallError("nothing moves", true);
        since = world.now;
      }
      await world.delay(sender, LOOK_MS, "snapshot waits");
    }
  }

  #check(): void {
    const { isOpen, signal } = this.#deps;
    if (signal.aborted) throw new PeerCallError("aborted", true);
    if (!isOpen()) throw new PeerCallError("the connection broke", true);
  }
}

/** The pieces that have arrived and were not read yet. */
class Pipe {
  readonly #chunks: Buffer[] = [];
  #state: "open" | "ended" | Error = "open";
  #wake: (() => void) | undefined;

  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  push(chunk: Buffer): void {
    if (this.#state === "open") this.#chunks.push(chunk);
    this.#wake?.();
  }

  end(): void {
    if (this.#state === "open") this.#state = "ended";
    this.#wake?.();
  }

  fail(error: Error): void {
    if (this.#state === "open") this.#state = error;
    this.#wake?.();
  }

  async *chunks(): AsyncGenerator<Buffer, void, undefined> {
    for (;;) {
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) yield chunk;
      else if (this.#state === "ended") return;
      else if (this.#state !== "open") throw this.#state;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}
