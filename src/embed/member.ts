import { type Client, type ConnectOptions, connectTo } from "../client/client.ts";
import type { Logger } from "../platform/logging/log.ts";
import { logStart } from "../server/lifecycle/runner.ts";
import { createNodeHost } from "../server/node-host.ts";
import type { MemberEnd } from "./member-end.ts";
import type { MemberFlags } from "./member-flags.ts";
import { configOf } from "./member-options.ts";
import { programLog } from "./program-log.ts";
import { RunningMember } from "./running-member.ts";
import { readProcessMetrics } from "./shared-metrics.ts";
import { warnOfSlowStart } from "./slow-start.ts";

export type { Logger, MemberEnd, MemberFlags };

export interface MemberOptions extends MemberFlags {
  /**
   * Receives what the member logs, at `logLevel` and above. You can pass a pino or winston logger. Without a logger, the
   * member logs nothing, and a process warning says why a start takes more than ten seconds.
   */
  readonly logger?: Logger | undefined;
  /**
   * Cancels the start: the member releases its ports and files, and `startMember` rejects with the reason of the signal.
   * The signal has no effect once the member serves clients.
   */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Starts a member in this process. Resolves when it serves clients, for which it needs a majority of its cluster. So start
 * the members of one cluster at the same time. Rejects if the options are wrong, or if the member cannot start.
 */
export async function startMember({ logger, signal, ...flags }: MemberOptions = {}): Promise<EmbeddedMember> {
  signal?.throwIfAborted();
  const config = configOf(flags);
  const log = programLog(logger, config.log.level);
  logStart(config, log);
  const host = await createNodeHost(config, log, readProcessMetrics);
  const running = new RunningMember(config, host);
  const endWarnings = logger === undefined ? warnOfSlowStart(config.name, host.state) : undefined;
  await running.start(signal).finally(endWarnings);
  const { name, advertiseClientUrls: clientUrls } = config;
  const stop = (): Promise<void> => running.stop();
  return {
    name,
    clientUrls,
    ended: running.ended,
    connect: (options) => connectTo(clientUrls, options),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

/** A member in this process. */
export interface EmbeddedMember extends AsyncDisposable {
  readonly name: string;
  /** The addresses for clients, as the member advertises them. */
  readonly clientUrls: readonly string[];
  /** Returns a client of this member. The program closes it. */
  connect(options?: Omit<ConnectOptions, "endpoints">): Client;
  /**
   * Resolves when the member no longer runs, also if it was removed from its cluster or has failed. Never rejects, and the
   * program continues. With `clusterSize` and without `replica`, a removed member keeps running, and joins again when the
   * cluster has room.
   */
  readonly ended: Promise<MemberEnd>;
  /**
   * Stops the member. Running calls of clients may take up to five seconds. Resolves when all data is on disk, and the
   * member has no open file, connection or timer.
   */
  stop(): Promise<void>;
}
