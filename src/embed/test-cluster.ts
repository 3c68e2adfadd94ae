import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { errors } from "../api/errors.ts";
import { type Client, type ConnectOptions, connectTo } from "../client/client.ts";
import { checkOptions, type OptionNames } from "../client/known-options.ts";
import type { Timer } from "../platform/env.ts";
import type { Logger } from "../platform/logging/log.ts";
import { createNodeEnv } from "../platform/node-env.ts";
import { parseDurationMs } from "../server/config/flag-values.ts";
import type { Command } from "../server/state/command.ts";
import { ClientLeases } from "./client-leases.ts";
import { MOST_PORTS, reservePorts } from "./free-ports.ts";
import { renewWhileMoving } from "./lease-renewals.ts";
import { LocalNetwork } from "./local-network.ts";
import { LocalTestMember } from "./local-test-member.ts";
import { Majority } from "./majority.ts";
import type { MemberFlags } from "./member-flags.ts";
import { configOf } from "./member-options.ts";
import { MovableClock } from "./movable-clock.ts";
import { programLog } from "./program-log.ts";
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
  /** Receives what the members log. You can pass a pino or winston logger. Without a logger, the members log nothing. */
  readonly logger?: Logger;
}

const CLUSTER_OPTIONS: OptionNames<TestClusterOptions> = { size: true, dataDir: true, flags: true, logger: true };

export interface AdvanceOptions {
  /**
   * With `true`, running clients keep their leases, locks and leaderships, as they would if the time really passed. This
   * covers the open clients of this library in the current thread. A client's leases are not renewed if all its endpoints
   * are killed or isolated members. To keep the leases of other clients too, pass their lease ids instead of `true`.
   * Default: false.
   */
  readonly keepAlive?: boolean | readonly bigint[];
}

/** A cluster in this process, for tests. */
export interface TestCluster extends AsyncDisposable {
  readonly members: readonly TestMember[];
  /** The URLs for clients, also for those in other languages. */
  readonly endpoints: readonly string[];
  /** Returns a client of all members. `stop` closes it. */
  connect(options?: Omit<ConnectOptions, "endpoints">): Client;
  /**
   * Ends a client like a program that crashes: it is closed, and releases nothing. Its leases, locks and leaderships remain
   * until their time is up.
   */
  crash(client: Pick<Client, "close">): void;
  /**
   * Moves the clock of leases, simple tokens and automatic compaction forward, by text such as "1m30s" or by milliseconds.
   * When it resolves, what has expired is gone, and the signals of those leases, locks and leaderships are aborted. Without
   * `keepAlive`, no lease is renewed during that time, as if all programs were paused. Elections and timeouts do not follow this clock.
   */
  advance(duration: string | number, options?: AdvanceOptions): Promise<void>;
  /**
   * Deletes all keys, in one revision, and then all leases, users, roles and alarms. The signals of the leases are aborted. Authentication is disabled. Revisions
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
  checkOptions("testCluster()", options, CLUSTER_OPTIONS);
  const { size = 1, flags = {}, logger } = options;
  // Wrong options must not leave anything behind.
  if (!Number.isInteger(size) || size < 1 || size > MOST_PORTS) {
    throw new RangeError(`a test cluster cannot have ${inspect(size)} members: use a size of 1 or 3`);
  }
  if (options.dataDir === "") throw new TypeError("dataDir is empty: name a directory, or leave it out to use memory");
  refuseOwnFlags(flags);
  configOf({ ...TIMING, ...flags });
  const { ports, release: releasePorts } = await reservePorts(size);
  // Members write the certificates that they generate into their data directory, which then cannot be in memory.
  const needsFiles = options.dataDir === undefined && (flags.autoTls === true || flags.peerAutoTls === true);
  const temporary = needsFiles ? await mkdtemp(join(tmpdir(), "quorate-test-cluster-")) : undefined;
  const dataDir = options.dataDir ?? temporary;
  const release = (): Promise<void> =>
    releasePorts().finally(() => temporary && rm(temporary, { recursive: true, force: true }));
  const env = createNodeEnv();
  const clock = new MovableClock(env);
  const majority = new Majority(env);
  const network = new LocalNetwork(
    env,
    ports.map((_, i) => peerUrl(i)),
  );
  let members: LocalTestMember[];
  try {
    members = ports.map((port, i) => {
      const config = configOf({
        ...TIMING,
        ...FAST,
        ...flags,
        ...addressesOf(i, port, size, flags),
        // The disk in memory has slashes on every system, and Windows accepts them.
        dataDir: `${dataDir ?? ""}/m${i + 1}`,
      });
      const log = programLog(logger, config.log.level, { member: config.name });
      // The cluster chooses its own addresses, and its members talk without a network, so some TLS flags cannot apply.
      return new LocalTestMember(
        { ...config, protectionGaps: [] },
        { network, majority, clock, log, isInMemory: dataDir === undefined },
      );
    });
  } catch (error) {
    await release();
    throw error;
  }
  const cluster = new LocalTestCluster(members, majority, clock, release);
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

/** The cluster would replace these flags. */
function refuseOwnFlags(flags: MemberFlags): void {
  if (flags.dataDir !== undefined)
    throw new TypeError("dataDir is no flag of a test cluster. Write testCluster({ dataDir }).");
  const own = Object.keys(addressesOf(0, 0, 1, flags)).find((name) => flags[name as keyof MemberFlags] !== undefined);
  if (own !== undefined) throw new TypeError(`a test cluster sets ${own} itself. Leave it out, or use startMember().`);
}

class LocalTestCluster implements TestCluster {
  readonly members: readonly LocalTestMember[];
  readonly endpoints: readonly string[];
  readonly #clock: MovableClock;
  readonly #majority: Majority;
  readonly #leases = new ClientLeases();
  readonly #cleanUp: () => Promise<void>;
  readonly #clients: Client[] = [];
  /** Resolves when the last call of `advance` has ended. */
  #advanced: Promise<void> = Promise.resolve();

  constructor(
    members: readonly LocalTestMember[],
    majority: Majority,
    clock: MovableClock,
    cleanUp: () => Promise<void>,
  ) {
    this.members = members;
    this.endpoints = members.map(({ endpoint }) => endpoint);
    this.#clock = clock;
    this.#majority = majority;
    this.#cleanUp = cleanUp;
  }

  connect(options: Omit<ConnectOptions, "endpoints"> = {}): Client {
    const client = connectTo(this.endpoints, options);
    this.#clients.push(client);
    return client;
  }

  crash(client: Pick<Client, "close">): void {
    client.close();
  }

  advance(duration: string | number, options: AdvanceOptions = {}): Promise<void> {
    checkOptions("advance()", options, { keepAlive: true });
    const { keepAlive = false } = options;
    const ms = durationOf(duration);
    if (typeof keepAlive !== "boolean" && !(Array.isArray(keepAlive) && keepAlive.every(isBigint))) {
      throw new TypeError(`keepAlive is ${inspect(keepAlive)}: use true, false, or a list of the bigint ids of leases`);
    }
    const kept = keepAlive === false ? undefined : new Set(keepAlive === true ? [] : keepAlive);
    const advanced = this.#advanced.then(() => this.#advance(ms, kept));
    this.#advanced = advanced.catch(() => undefined);
    return advanced;
  }

  /** `kept`: the leases to renew besides those of living clients. Undefined if none is renewed. */
  async #advance(ms: number, kept: ReadonlySet<bigint> | undefined): Promise<void> {
    // A new leader must count the leases first.
    const members = await this.#majority.current();
    const before = members[0]?.server.state.leases.ids() ?? [];
    const renewals = kept && renewWhileMoving(this.#clock, members, (id) => this.#holderOf(id, kept));
    try {
      await this.#clock.advance(ms);
    } finally {
      renewals?.cancel();
    }
    await Promise.all(members.map((member) => member.expireLeases()));
    await this.#notifyLost(before, "the lease has expired");
    // The others may expire soon by the real clock. Their clients must not rely on them for longer.
    for (const id of before) if (kept === undefined || !this.#holderOf(id, kept)) this.#leases.get(id)?.aged(ms);
  }

  /** Returns undefined if no client would renew the lease. */
  #holderOf(id: bigint, kept: ReadonlySet<bigint>): { renewed(): void } | undefined {
    const held = this.#leases.get(id);
    if (kept.has(id)) return held ?? { renewed: () => undefined };
    // An address that no member has may be that of a proxy.
    const isAway = (address: string): boolean =>
      this.members.some(({ isPresent, endpoint }) => !isPresent && portOf(endpoint) === portOf(address));
    return held?.addresses.every(isAway) === false ? held : undefined;
  }

  /** Waits until all members are up to date, and aborts the signals of those leases that are gone. */
  async #notifyLost(ids: readonly bigint[], reason: string): Promise<void> {
    const [member] = await this.#majority.current();
    if (member === undefined) return;
    for (const id of ids) if (member.server.state.leases.get(id) === undefined) this.#leases.get(id)?.lost(reason);
  }

  async reset(): Promise<void> {
    const [member] = await this.#majority.current();
    if (member === undefined) throw new Error("a reset needs a majority of the members: revive them first");
    const { state } = member.server;
    if (state.auth.isEnabled) await member.propose({ authDisable: {} });
    const leases = state.leases.ids();
    const commands: Command[] = [
      { deleteRange: { key: "\0", rangeEnd: "\0", prevKv: false } },
      ...leases.map((ID) => ({ leaseRevoke: { ID } })),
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
    await this.#notifyLost(leases, "the lease was revoked");
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all(this.members.map((member) => member.retire()));
    this.#leases.close();
    await this.#cleanUp();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

const DEACTIVATE = 2;

const isBigint = (value: unknown): boolean => typeof value === "bigint";

const portOf = (address: string): string | undefined => /:(\d+)\/?$/.exec(address)?.[1];

function durationOf(duration: string | number): number {
  if (typeof duration === "number") {
    if (Number.isFinite(duration) && duration >= 0) return duration;
    throw new RangeError(`the clock cannot advance by ${duration} ms: use a finite number that is not negative`);
  }
  try {
    return parseDurationMs({ name: "" }, duration);
  } catch {
    throw new TypeError(`"${duration}" is not a duration such as 100ms, 5s or 1h30m`);
  }
}
