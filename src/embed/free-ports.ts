import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";

/** The kernel may use higher ports for outgoing connections at any time. */
const PORTS = { from: 22_016, to: 32_000 } as const;
const BLOCK = 8;
export const MOST_PORTS = BLOCK - 1;
const TRIES = 1_000;

/** Ports that no other test cluster uses, in any process, until `release` is called. */
export interface ReservedPorts {
  readonly ports: readonly number[];
  release(): Promise<void>;
}

/**
 * Returns up to seven free ports. A listener on the port before them reserves them. So another test cluster does not
 * use the port of a member that was killed for a while.
 */
export async function reservePorts(count: number): Promise<ReservedPorts> {
  for (let tries = 0; tries < TRIES; tries++) {
    const first = PORTS.from + BLOCK * randomInt((PORTS.to - PORTS.from) / BLOCK);
    const mark = await listen(first);
    if (mark === undefined) continue;
    // The mark alone does not keep the process alive.
    mark.unref();
    const ports = Array.from({ length: count }, (_, i) => first + 1 + i);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return { ports, release: () => close(mark) };
    await close(mark);
  }
  throw new Error(`no free ports between ${PORTS.from} and ${PORTS.to}`);
}

export async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server === undefined) return false;
  await close(server);
  return true;
}

/** Returns undefined if the port is taken. */
export function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.on("error", (error: NodeJS.ErrnoException) => {
      // Windows reserves ranges of ports, for example for its virtual machines.
      const isReserved = error.code === "EACCES" && process.platform === "win32";
      if (error.code === "EADDRINUSE" || isReserved) resolve(undefined);
      else reject(error);
    });
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
