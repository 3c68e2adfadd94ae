import * as net from "node:net";
import { type Cluster, createCluster, type Place, startAll } from "./cluster.ts";
import { freePorts } from "./ports.ts";

/** Passes connections on to a port, and delays their data by the same time in each direction. */
export class Relay {
  readonly #server: net.Server;
  readonly #sockets = new Set<net.Socket>();
  /** Connections that lose all data, by the first bytes that their caller has sent. */
  isCut: (request: string) => boolean = () => false;
  /** All connections lose their data, and neither side learns that the other has closed or refused one. */
  isSilent = false;
  /** May be raised at any time. Lowering it would change the order of the data. */
  delayMs: number;

  constructor(port: number, target: number, delayMs: number) {
    this.delayMs = delayMs;
    this.#server = net.createServer({ noDelay: true }, (caller) => {
      const member = net.connect({ port: target, host: "127.0.0.1", noDelay: true });
      // The handshake of TCP takes a round trip before the caller can send.
      caller.pause();
      setTimeout(() => caller.resume(), 2 * this.delayMs);
      let request = "";
      caller.once("data", (data) => (request = data.toString("latin1")));
      this.#pass(caller, member, () => this.isCut(request));
      this.#pass(member, caller, () => this.isCut(request));
    });
    this.#server.listen(port, "127.0.0.1");
  }

  /** Ends all connections, and passes on the data of new ones. */
  reset(): void {
    this.isCut = () => false;
    this.isSilent = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    this.reset();
  }

  #pass(from: net.Socket, to: net.Socket, isCut: () => boolean): void {
    this.#sockets.add(from);
    from.on(
      "data",
      (data) => this.isSilent || isCut() || setTimeout(() => to.destroyed || to.write(data), this.delayMs),
    );
    // The other side learns of an error by the end of its connection.
    from.on("error", () => from.destroy());
    from.on("close", () => {
      this.#sockets.delete(from);
      if (!this.isSilent) setTimeout(() => to.destroy(), this.delayMs);
    });
  }
}

export interface Route {
  readonly port: number;
  readonly target: number;
}

/** Creates three members that reach each other only if each route has a relay. They are not started. */
export async function createRelayedCluster(
  flags: readonly string[],
  binary?: string,
): Promise<{ cluster: Cluster; routes: Route[] }> {
  const ports = await freePorts(3);
  const urls = ports.map((port) => `http://127.0.0.1:${port}`);
  const flagsOf = (place: Place, all: readonly Place[]): string[] => [
    `--initial-cluster=${all.map(({ name }, i) => `${name}=${urls[i]}`).join()}`,
    `--initial-advertise-peer-urls=${urls[all.indexOf(place)]}`,
    ...flags,
  ];
  const cluster = await createCluster(3, flagsOf, binary);
  return { cluster, routes: ports.map((port, i) => ({ port, target: cluster.member(i).peerPort })) };
}

/** Runs `use` with three members whose data takes `delayMs` from one to another. Clients reach them without delay. */
export async function withDistantCluster<T>(
  delayMs: number,
  flags: readonly string[],
  binary: string,
  use: (cluster: Cluster, relays: readonly Relay[]) => Promise<T>,
): Promise<T> {
  const { cluster, routes } = await createRelayedCluster(flags, binary);
  const relays = routes.map(({ port, target }) => new Relay(port, target, delayMs));
  try {
    return await use(await startAll(cluster), relays);
  } finally {
    await cluster.destroy();
    for (const relay of relays) relay.close();
  }
}
