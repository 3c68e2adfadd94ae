import type { Server, Socket } from "node:net";

/** Listening sockets that stay open while no listener uses them. They accept connections, and close them at once. */
export class KeptPorts {
  readonly #servers = new Map<string, Server>();

  /** Keeps a listening server under the name of its address. */
  keep(name: string, server: Server): void {
    this.#servers.set(name, server);
    server.removeAllListeners("connection").on("connection", (socket) => socket.destroy());
  }

  /** Gives the server back, if there is one. `accept` gets its connections from now on. */
  take(name: string, accept: (socket: Socket) => void): Server | undefined {
    const server = this.#servers.get(name);
    this.#servers.delete(name);
    return server?.removeAllListeners("connection").on("connection", accept);
  }

  /** Resolves when nothing listens any more. */
  async close(): Promise<void> {
    const servers = [...this.#servers.values()];
    this.#servers.clear();
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}
