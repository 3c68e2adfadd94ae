import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Intake } from "../../../../api/caller.ts";
import type { Introduction } from "../../../../api/rpc.ts";
import { Budget } from "../../../../platform/budget.ts";
import { hostOf, remoteOf } from "../../../../platform/network/address.ts";
import { commonNameOf } from "../../../../platform/tls/tls-gate.ts";
import { failureFields } from "../../failure-fields.ts";
import type { ConnectionBudget } from "../../unread-responses.ts";
import { ConnectionError, ErrorCode } from "./protocol.ts";
import type { ServerContext, Totals } from "./server-context.ts";

/** The client of one connection: its address, the memory that the server holds for it, and its budgets. */
export class ClientAccount implements Intake {
  readonly peer: string;
  readonly host: string;
  /** Too many of its writes wait for their turn. */
  isPaused = false;
  /** See pause-limit.ts. */
  mayPause = true;
  onPaused: (() => void) | undefined;
  /** See reading-check.ts. */
  onDoubted: (() => void) | undefined;
  /** Whether the client has ever opened a keep-alive stream. Some clients open one for each renewal. */
  renewsLeases = false;
  /** From the first request. */
  introduction: Introduction | undefined;
  readonly isEncrypted: boolean;
  /** The common name in the verified certificate. */
  readonly certificateName: string | undefined;
  readonly held: Totals = { unsentBytes: 0, receivingBytes: 0 };
  readonly resets: Budget;
  readonly settings: Budget;
  readonly idleFrames: Budget;
  readonly budget: ConnectionBudget;
  readonly #inflatedBytes: Budget;
  readonly #server: ServerContext;
  readonly #socket: Socket;
  #used: (() => void) | undefined;

  /** `used` is called when the client opens its first stream. */
  constructor(socket: Socket, server: ServerContext, used: () => void) {
    const { limits } = server;
    this.#used = used;
    this.#socket = socket;
    this.#server = server;
    this.peer = remoteOf(socket);
    this.host = hostOf(this.peer);
    this.isEncrypted = socket instanceof TLSSocket;
    this.budget = server.unread.open(
      this.peer,
      () => this.disconnect(),
      () => this.onDoubted?.(),
    );
    this.certificateName = commonNameOf(socket);
    this.resets = new Budget(limits.resets);
    this.settings = new Budget(limits.settings);
    this.idleFrames = new Budget(limits.idleFrames);
    this.#inflatedBytes = new Budget(limits.inflatedBytes);
  }

  pause(): void {
    if (!this.mayPause) return;
    this.isPaused = true;
    this.#socket.pause();
    this.onPaused?.();
  }

  resume(): void {
    this.isPaused = false;
    // Otherwise the output resumes the socket when the client has read it.
    if (!this.#socket.writableNeedDrain) this.#socket.resume();
  }

  countStreams(cost: number): void {
    if (cost > 0) {
      this.#used?.();
      this.#used = undefined;
    }
    this.#server.streamShare.used += cost;
  }

  countUnsent(bytes: number): void {
    this.budget.count(bytes);
    this.held.unsentBytes += bytes;
    this.#server.everywhere.unsentBytes += bytes;
  }

  /**
   * Counts memory for received requests. Returns false, and counts nothing, if this connection or all connections
   * together would exceed their limit.
   */
  hold(bytes: number): boolean {
    const { limits, everywhere } = this.#server;
    if (this.held.receivingBytes + bytes > limits.connectionReceivingBytes) return false;
    // The less a connection holds, the further it may exceed the limit. So the greedy ones are refused first.
    const reserveBytes = Math.max(0, limits.memberReceivingBytes / 8 - this.held.receivingBytes - bytes);
    if (everywhere.receivingBytes + bytes > limits.memberReceivingBytes + reserveBytes) return false;
    this.release(-bytes);
    return true;
  }

  release(bytes: number): void {
    this.held.receivingBytes -= bytes;
    this.#server.everywhere.receivingBytes -= bytes;
  }

  get mayInflate(): boolean {
    return this.#inflatedBytes.hasAny(this.#server.env.now());
  }

  inflated(bytes: number): void {
    this.#inflatedBytes.charge(bytes);
  }

  /** Takes one unit from a budget. Throws a ConnectionError if the budget is used up. */
  spend(budget: Budget, what: string): void {
    if (budget.spend(this.#server.env.now())) return;
    this.#server.quietLog.warn({ peer: this.peer, what }, "closed a client connection that exceeded a limit");
    throw new ConnectionError(ErrorCode.enhanceYourCalm, `too many ${what}`);
  }

  /** Throws the error that closes the connection because the client was too slow. */
  late(code: ErrorCode, text: string): never {
    this.#server.quietLog.warn({ peer: this.peer, error: text }, "closed a client connection that was too slow");
    throw new ConnectionError(code, text);
  }

  disconnect(): void {
    this.#socket.destroy();
  }

  /** Closes the connection after a bug of the server: it is unknown what the connection has sent. */
  broken(thrown: unknown): void {
    this.#server.logger.error({ peer: this.peer, ...failureFields(thrown) }, "failed to serve a client connection");
    this.#socket.destroy();
  }
}
