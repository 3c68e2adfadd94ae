import type { Server, Socket } from "node:net";
import type { Env, Timer } from "./env.ts";

/**
 * Connections that wait. What a client sends meanwhile stays in a buffer of up to 64 KB, so this many need 64 MB at most.
 */
const MAX_WAITING = 1_000;
/**
 * A member reads millions of keys in this time. If it takes longer, for example because most members are lost, clients had
 * better try another member, so they are refused.
 */
const KEPT_MS = 20_000;

interface KeptPort {
  readonly server: Server;
  readonly waiting: Set<Socket>;
  readonly timer: Timer;
}

/**
 * Listening sockets between two servers. A client that connects in the meantime waits for the next server instead of being
 * refused.
 */
export class KeptPorts {
  readonly #env: Env;
  readonly #maxWaiting: number;
  readonly #ports = new Map<string, KeptPort>();

  /** `maxConnections` is the limit of the listener. */
  constructor(env: Env, maxConnections: number) {
    this.#env = env;
    this.#maxWaiting = Math.min(MAX_WAITING, maxConnections);
  }

  get waitingCount(): number {
    return [...this.#ports.values()].reduce((sum, { waiting }) => sum + waiting.size, 0);
  }

  /** Keeps a listening server under the name of its address. */
  keep(name: string, server: Server): void {
    const waiting = new Set<Socket>();
    const timer = this.#env.setTimer(() => void this.#close(name), KEPT_MS);
    this.#ports.set(name, { server, waiting, timer });
    server.removeAllListeners("connection");
    server.on("connection", (socket) => {
      socket.on("error", () => undefined);
      waiting.add(socket);
      socket.once("close", () => waiting.delete(socket));
      if (waiting.size <= this.#maxWaiting) return;
      // The client of the oldest one has probably gone.
      const [oldest] = waiting;
      oldest?.destroy();
      if (oldest !== undefined) waiting.delete(oldest);
    });
  }

  /** Gives the server back, if there is one. `accept` gets the connections that waited, and all later ones. */
  take(name: string, accept: (socket: Socket) => void): Server | undefined {
    const port = this.#ports.get(name);
    if (port === undefined) return undefined;
    this.#ports.delete(name);
    port.timer.cancel();
    port.server.removeAllListeners("connection");
    port.server.on("connection", accept);
    for (const socket of port.waiting) accept(socket);
    return port.server;
  }

  /** Resolves when nothing listens any more. */
  async close(): Promise<void> {
    await Promise.all([...this.#ports.keys()].map((name) => this.#close(name)));
  }

  async #close(name: string): Promise<void> {
    const port = this.#ports.get(name);
    if (port === undefined) return;
    this.#ports.delete(name);
    port.timer.cancel();
    for (const socket of port.waiting) socket.destroy();
    await new Promise<void>((resolve) => port.server.close(() => resolve()));
  }
}
