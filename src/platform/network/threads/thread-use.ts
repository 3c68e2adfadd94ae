import { Socket } from "node:net";
import { availableParallelism } from "node:os";
import type { Logger } from "../../logging/log.ts";

export interface ThreadUse {
  /** The largest number of threads. */
  readonly count: number;
  /** Threads also serve a few connections. */
  readonly isForced: boolean;
}

export interface ThreadSupport {
  readonly cores: number;
  readonly canTransferSockets: boolean;
}

/** For the main thread, and for the storage and the garbage collector. */
const RESERVED_CORES = 2;
/** The memory of a member that can afford one more heap. */
const MEMORY_PER_THREAD_BYTES = 1 << 30;
/** The main thread cannot keep more threads busy. */
const MOST_THREADS = 4;

/** Each Node that can transfer sockets also limits `availableParallelism` to the CPU quota of the cgroup. */
export function threadSupport(): ThreadSupport {
  const methods = Object.getOwnPropertySymbols(Socket.prototype);
  return {
    cores: availableParallelism(),
    canTransferSockets: methods.some(({ description }) => description === "messaging_transfer_symbol"),
  };
}

/** `given` is the value of --io-threads. Returns undefined if the main thread serves all connections. */
export function threadUseOf(
  given: number | undefined,
  memoryBytes: number,
  logger: Logger,
  { cores, canTransferSockets } = threadSupport(),
): ThreadUse | undefined {
  const count =
    given ?? Math.min(MOST_THREADS, cores - RESERVED_CORES, Math.floor(memoryBytes / MEMORY_PER_THREAD_BYTES));
  if (count <= 0) return undefined;
  if (canTransferSockets) return { count, isForced: given !== undefined };
  if (given !== undefined) {
    logger.warn(
      { node: process.version },
      "--io-threads has no effect, because this Node cannot pass sockets to threads: use Node 24.24 or newer",
    );
  }
  return undefined;
}
