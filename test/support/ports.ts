import { randomInt } from "node:crypto";
import { isFree, listen } from "../../src/embed/free-ports.ts";

/**
 * The kernel may use higher ports for outgoing connections at any time. The test of the README uses some ports between
 * these and those of the kernel.
 */
const PORTS = { from: 10_000, to: 22_000 } as const;
const BLOCK = 40;
const BLOCK_TRIES = 1_000;

/**
 * Ports that belong to this process: it listens on the first port of each of its blocks until it ends. So a test that
 * runs at the same time never takes the port of a member that is about to start, or that was killed for a while.
 */
const owned: number[] = [];

/** Returns different ports on which nothing listens. No other call, in any process, returns them again. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = owned.shift();
    if (port === undefined) owned.push(...(await ownBlock()));
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
}

export async function freePort(): Promise<number> {
  const [port] = (await freePorts(1)) as [number];
  return port;
}

async function ownBlock(): Promise<number[]> {
  for (let tries = 0; tries < BLOCK_TRIES; tries++) {
    const first = PORTS.from + BLOCK * randomInt((PORTS.to - PORTS.from) / BLOCK);
    const mark = await listen(first);
    if (mark === undefined) continue;
    mark.unref();
    return Array.from({ length: BLOCK - 1 }, (_, i) => first + 1 + i);
  }
  throw new Error(`no free block of ports between ${PORTS.from} and ${PORTS.to}`);
}

/** Returns the first of `count` free ports in a row. */
export async function adjacentPorts(count: number): Promise<number> {
  const ports = await freePorts(count);
  const [first] = ports as [number];
  return ports.every((port, i) => port === first + i) ? first : await adjacentPorts(count);
}
