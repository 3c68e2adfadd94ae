import type { Socket } from "node:net";
import { Budget, type Rate } from "../../budget.ts";
import { QuietLog } from "../../logging/quiet-log.ts";
import type { TlsGateOptions } from "../../tls/tls-gate.ts";
import type { Arrival } from "./messages.ts";
import { ThreadHandle, type ThreadOptions } from "./thread-handle.ts";
import type { ThreadUse } from "./thread-use.ts";

/** With fewer connections, each system call carries many requests, and a thread costs more than it saves. */
const MANY_CONNECTIONS = 64;
/** Handshakes at this rate take a few percent of a core. */
const USUAL_ARRIVALS: Rate = { burst: 32, perSecond: 20 };
/** No thread starts for this time after one has failed. */
const RESTART_MS = 1_000;

/**
 * The threads that do the TLS and the system calls of a listener's connections. They start when they are first needed.
 * Node can transfer a socket only before its first byte is read, so a connection stays where it was put when it was accepted.
 */
export class IoThreads {
  readonly #use: ThreadUse;
  readonly #options: ThreadOptions;
  readonly #gate: TlsGateOptions | undefined;
  readonly #threads = new Set<ThreadHandle>();
  readonly #arrivals = new Budget(USUAL_ARRIVALS);
  readonly #quietLog: QuietLog;
  #mayStartAt = Number.NEGATIVE_INFINITY;

  constructor(use: ThreadUse, options: ThreadOptions, gate: TlsGateOptions | undefined) {
    this.#use = use;
    this.#options = options;
    this.#gate = gate;
    this.#quietLog = new QuietLog(options.env, options.logger);
  }

  /** Connections that are destroyed, and whose files are still open. */
  get closingCount(): number {
    let count = 0;
    for (const thread of this.#threads) count += thread.closingCount;
    return count;
  }

  /**
   * Moves a connection that was just accepted to a thread, and returns the socket that stands for it. Returns undefined if the
   * caller has to serve it. `openCount` is the number of other connections.
   */
  adopt(accepted: Socket, arrival: Arrival, openCount: number, serve: (socket: Socket) => void): Socket | undefined {
    // Node cannot transfer Unix sockets, which have no address.
    if (accepted.remoteAddress === undefined) return undefined;
    const isUsual = this.#arrivals.spend(this.#options.env.now()) && openCount < MANY_CONNECTIONS;
    if (isUsual && !this.#use.isForced) return undefined;
    try {
      return this.#leastUsed()?.adopt(accepted, arrival, serve);
    } catch (error) {
      // For example, no file descriptor is left. Node has detached the socket already.
      this.#quietLog.warn({ error: String(error) }, "closed a client connection that could not be passed to a thread");
      return accepted.destroy();
    }
  }

  /** All sockets must be destroyed before. */
  async close(): Promise<void> {
    await Promise.all([...this.#threads].map((thread) => thread.close()));
  }

  #leastUsed(): ThreadHandle | undefined {
    let least: ThreadHandle | undefined;
    for (const thread of this.#threads) if (least === undefined || thread.openCount < least.openCount) least = thread;
    const mayStart = this.#threads.size < this.#use.count && this.#options.env.now() >= this.#mayStartAt;
    return mayStart && least?.openCount !== 0 ? (this.#start() ?? least) : least;
  }

  #start(): ThreadHandle | undefined {
    try {
      const thread: ThreadHandle = new ThreadHandle(this.#options, this.#gate, (error) => {
        this.#threads.delete(thread);
        if (error !== undefined) this.#failed(error, thread.openCount);
      });
      this.#threads.add(thread);
      this.#options.logger.info({ threads: this.#threads.size }, "started a thread for client connections");
      return thread;
    } catch (error) {
      this.#failed(error, 0);
      return undefined;
    }
  }

  #failed(error: unknown, connections: number): void {
    const { env, logger } = this.#options;
    this.#mayStartAt = env.now() + RESTART_MS;
    logger.error(
      { error: String(error), connections },
      "a thread for client connections has failed, and its clients must connect again; --io-threads=0 turns such threads off",
    );
  }
}
