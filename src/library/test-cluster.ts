import { PATIENT } from "../api/call-limits.ts";
import { errors } from "../api/errors.ts";
import type { Config } from "../config/config.ts";
import { parseDurationMs } from "../config/flag-values.ts";
import { type Client, type ConnectOptions, connect } from "../connect/client.ts";
import type { Member } from "../member/member.ts";
import type { Timer } from "../platform/env.ts";
import type { Logger } from "../platform/log.ts";
import { createNodeEnv } from "../platform/node-env.ts";
import type { Command } from "../state/command.ts";
import { ownPorts } from "./free-ports.ts";
import { LocalNetwork } from "./local-network.ts";
import { LocalTestMember } from "./local-test-member.ts";
import type { MemberFlags } from "./member-flags.ts";
import { configOf } from "./member-options.ts";
import { MovableClock } from "./movable-clock.ts";
import { programLog } from "./program-log.ts";
import { testDirectory } from "./test-directory.ts";
import type { TestMember } from "./test-member.ts";

export type { Logger, MemberFlags, TestMember };

/** Flags that the cluster sets itself. */
type OwnFlags =
  | "name"
  | "dataDir"
  | "walDir"
  | `listen${string}`
  | `initial${string}`
  | `discovery${string}`
  | "advertiseClientUrls";

export interface TestClusterOptions {
  /** The number of members. Default: 1. */
  readonly size?: 1 | 3;
  /** An existing or new directory for the data. Default: in memory, or with `autoTls` in a temporary directory. */
  readonly dataDir?: string;
  /** Further options of all members, such as `maxTxnOps`. */
  readonly flags?: Omit<MemberFlags, OwnFlags>;
  /** Receives what the members log. Without one, they log nothing. */
  readonly logger?: Logger;
}

/** A cluster in this process, for tests. */
export interface TestCluster extends AsyncDisposable {
  readonly members: readonly TestMember[];
  /** The URLs for clients, also for those in other languages. */
  readonly endpoints: readonly string[];
  /** Returns a client of all members. `stop` closes it. */
  connect(options?: Omit<ConnectOptions, "endpoints">): Client;
  /**
   * Moves the clock of leases, simple tokens and automatic compaction forward, by text such as "1m30s" or by milliseconds.
   * When it resolves, what has expired is gone. Also a lease that a client renews expires, if the time is longer than its
   * time to live. Elections and timeouts do not follow this clock.
   */
  advance(duration: string | number): Promise<void>;
  /**
   * Deletes all keys, in one revision, and then all leases, users, roles and alarms. Authentication is disabled. Revisions
   * continue, and watches receive the deletions, so that clients can stay connected. Members and settings do not change.
   */
  reset(): Promise<void>;
  /** Ends all members, and closes the clients that `connect` has returned. */
  stop(): Promise<void>;
}

/**
 * Shorter than in production, so that a new leader is elected soon. All members are in one process, so a busy machine delays
 * them together, and causes no elections.
 */
const TIMING = { heartbeatInterval: 25, electionTimeout: 250 };
const FAST = { walSegmentBytes: 200_000, unsafeNoFsync: true, bcryptCost: 4 };

const CAMPAIGN_MS = 2;

/** Starts a cluster in this process. Resolves when all members serve clients. */
export async function testCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { size = 1, flags = {}, logger } = options;
  // Wrong options must not leave anything behind.
  configOf({ ...TIMING, ...flags });
  const { ports, release: releasePorts } = await ownPorts(size);
  const { path: dataDir, release: releaseDirectory } = await testDirectory(options.dataDir, flags);
  const release = (): Promise<void> => releasePorts().finally(releaseDirectory);
  const env = createNodeEnv();
  const clock = new MovableClock(env);
  const network = new LocalNetwork(
    env,
    ports.map((_, i) => peerUrl(i)),
  );
  const members = ports.map((port, i) => {
    const config = configOf({
      ...TIMING,
      ...FAST,
      ...flags,
      ...addressesOf(i, port, size, flags),
      dataDir: `${dataDir ?? ""}/m${i + 1}`,
    });
    const log = programLog(logger && named(logger, config), config.log.level);
    return new LocalTestMember(config, { network, clock, log, isInMemory: dataDir === undefined });
  });
  const cluster = new LocalTestCluster(members, clock, release);
  try {
    const started = Promise.all(members.map((member) => member.revive()));
    // Otherwise the members would wait for an election timeout.
    let campaigns: Timer;
    const campaign = (): void => {
      members[0]?.campaign();
      campaigns = env.setTimer(campaign, CAMPAIGN_MS);
    };
    campaign();
    await started.finally(() => campaigns.cancel());
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return cluster;
}

const peerUrl = (index: number): string => `http://m${index + 1}:2380`;

function addressesOf(index: number, port: number, size: number, { certFile, autoTls }: MemberFlags): MemberFlags {
  const clientUrl = `${certFile === undefined && autoTls !== true ? "http" : "https"}://127.0.0.1:${port}`;
  return {
    name: `m${index + 1}`,
    listenClientUrls: clientUrl,
    advertiseClientUrls: clientUrl,
    initialAdvertisePeerUrls: peerUrl(index),
    initialCluster: Array.from({ length: size }, (_, i) => `m${i + 1}=${peerUrl(i)}`).join(),
  };
}

function named(logger: Logger, { name: member }: Config): Logger {
  const at = (level: keyof Logger): Logger["info"] => {
    return (fields, msg) => logger[level]({ member, ...fields }, msg);
  };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}

class LocalTestCluster implements TestCluster {
  readonly members: readonly LocalTestMember[];
  readonly endpoints: readonly string[];
  readonly #clock: MovableClock;
  readonly #releasePorts: () => Promise<void>;
  readonly #clients: Client[] = [];
  /** Resolves when the last call of `advance` has ended. */
  #advanced: Promise<void> = Promise.resolve();

  constructor(members: readonly LocalTestMember[], clock: MovableClock, releasePorts: () => Promise<void>) {
    this.members = members;
    this.endpoints = members.map(({ endpoint }) => endpoint);
    this.#clock = clock;
    this.#releasePorts = releasePorts;
  }

  connect(options: Omit<ConnectOptions, "endpoints"> = {}): Client {
    const client = connect({ ...options, endpoints: this.endpoints });
    this.#clients.push(client);
    return client;
  }

  advance(duration: string | number): Promise<void> {
    const ms = typeof duration === "number" ? duration : durationOf(duration);
    const advanced = this.#advanced.then(() => this.#advance(ms));
    this.#advanced = advanced.catch(() => undefined);
    return advanced;
  }

  async #advance(ms: number): Promise<void> {
    // A new leader must count the leases first.
    const members = await this.#current();
    await this.#clock.advance(ms);
    await Promise.all(members.map((member) => member.expireLeases()));
    await this.#current();
  }

  async reset(): Promise<void> {
    const [member] = await this.#current();
    if (member === undefined) throw new Error("a reset needs a majority of the members");
    const { state } = member.server;
    if (state.auth.isEnabled) await member.propose({ authDisable: {} });
    const commands: Command[] = [
      { deleteRange: { key: "\0", rangeEnd: "\0", prevKv: false } },
      ...state.leases.ids().map((ID) => ({ leaseRevoke: { ID } })),
      ...state.auth.userNames().map((name) => ({ authUserDelete: { name } })),
      ...state.auth.roleNames().map((role) => ({ authRoleDelete: { role } })),
      ...state.alarms.list(0).map(({ memberID, alarm }) => ({ alarm: { action: DEACTIVATE, memberID, alarm } })),
    ];
    await Promise.all(
      commands.map(async (command) => {
        try {
          await member.propose(command);
        } catch (error) {
          // A client has revoked the lease in the meantime.
          if (error !== errors.leaseNotFound) throw error;
        }
      }),
    );
    await this.#current();
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all(this.members.map((member) => member.kill()));
    await this.#releasePorts();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /**
   * Returns the members that have a majority, after each has applied everything that is committed. None if there is no
   * majority.
   */
  async #current(): Promise<readonly Member[]> {
    const members = this.members.flatMap(({ connected }) => (connected === undefined ? [] : [connected]));
    if (2 * members.length <= this.members.length) return [];
    await Promise.all(members.map(({ server }) => server.readBarrier(PATIENT)));
    return members;
  }
}

const DEACTIVATE = 2;

function durationOf(text: string): number {
  try {
    return parseDurationMs({ name: "" }, text);
  } catch {
    throw new TypeError(`"${text}" is not a duration such as 100ms, 5s or 1h30m`);
  }
}
