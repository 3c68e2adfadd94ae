import type { Timer } from "../../src/platform/env.ts";
import { DEFAULT_PEER_LIMITS } from "../../src/server/peer/limits.ts";
import { getOrCreate } from "./collections.ts";
import type { World } from "./world.ts";

export interface LinkLimits {
  readonly bitsPerSecond?: number;
  /** A larger write never arrives, as with a wrong MTU. */
  readonly largestBytes?: number;
}

/** Bytes that wait for the link. Exactly one of the functions is called. */
export interface Load {
  readonly bytes: number;
  readonly onPassed: () => void;
  readonly onLost?: () => void;
}

interface Connection {
  readonly queue: { readonly load: Load; readonly isTooLarge: boolean; leftBytes: number }[];
  /** The loads of one moment are one write, so they share their packets. */
  write: { readonly at: number; bytes: number };
  /** Runs while the first load is too large. */
  timeout?: Timer;
}

const PACKET_BYTES = 1_500;

/**
 * One direction between two machines, with a bandwidth or a size limit. Its connections behave like those of TCP:
 *
 * - They take turns by packet, so a heartbeat does not wait for the queue of the stream with the entries.
 * - Nothing overtakes a write that is too large. The connection is silent until its reader gives up, and its queue is then lost.
 */
export class NarrowLink {
  readonly #world: World;
  readonly #limits: Required<LinkLimits>;
  /** Those with a queue, in the order of their turns. */
  readonly #connections = new Map<unknown, Connection>();
  #packet: Timer | undefined;

  constructor(world: World, limits: LinkLimits) {
    this.#world = world;
    this.#limits = { bitsPerSecond: Infinity, largestBytes: Infinity, ...limits };
  }

  /** Without the name of a stream, the load has a connection of its own. */
  send(load: Load, stream?: string): void {
    const write = { at: this.#world.now, bytes: 0 };
    const connection = getOrCreate(this.#connections, stream ?? load, () => ({ queue: [], write }));
    if (connection.queue.length >= DEFAULT_PEER_LIMITS.streamQueueMessages) {
      load.onLost?.();
      return;
    }
    if (connection.write.at !== write.at) connection.write = write;
    connection.write.bytes += load.bytes;
    const isTooLarge = connection.write.bytes > this.#limits.largestBytes;
    connection.queue.push({ load, isTooLarge, leftBytes: load.bytes });
    this.#sendPacket();
  }

  /** The link is repaired, and all waiting loads pass. */
  drain(): void {
    this.#packet?.cancel();
    for (const { queue, timeout } of this.#connections.values()) {
      timeout?.cancel();
      for (const { load } of queue) load.onPassed();
    }
  }

  #sendPacket(): void {
    if (this.#packet !== undefined) return;
    for (const [key, connection] of this.#connections) {
      const { queue } = connection;
      const [first] = queue;
      if (first === undefined || first.isTooLarge) {
        connection.timeout ??= this.#breakLater(key, connection);
        continue;
      }
      const bytes = Math.min(first.leftBytes, PACKET_BYTES);
      this.#packet = this.#world.schedule(undefined, (8_000 * bytes) / this.#limits.bitsPerSecond, "packet", () => {
        first.leftBytes -= bytes;
        if (first.leftBytes === 0) queue.shift()?.load.onPassed();
        this.#connections.delete(key);
        if (queue.length > 0) this.#connections.set(key, connection);
        this.#packet = undefined;
        this.#sendPacket();
      });
      return;
    }
  }

  #breakLater(key: unknown, { queue }: Connection): Timer {
    return this.#world.schedule(undefined, DEFAULT_PEER_LIMITS.readTimeoutMs, "stuck connection breaks", () => {
      this.#connections.delete(key);
      for (const { load } of queue) load.onLost?.();
    });
  }
}
