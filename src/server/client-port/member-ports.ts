import { formatAddress } from "../../platform/network/address.ts";
import { type Config, requestTimeoutMs } from "../config/config.ts";
import type { AttachedPorts } from "../lifecycle/host.ts";
import type { ClientCounts } from "../member/cluster/reconnections.ts";
import type { Server } from "../member/server.ts";
import { moveBalancedClients } from "./balanced-clients.ts";
import { type ClientListener, HANDSHAKE_TIMEOUT_MS, listenClient } from "./client-listener.ts";
import { type ClientPortOptions, clientServers, logReady, placeholderClientServers } from "./client-port.ts";
import { metricsServers, placeholderMetricsServers } from "./metrics-port.ts";
import { type Offer, WaitingRoom } from "./waiting-room.ts";

/** A member whose cluster has a leader is usually ready this long after it has read its data. */
const USUAL_START_MS = 1_000;
const REPLAY_CHECK_MS = 50;
/** For the answers that are being sent when the member takes over. */
const PLACEHOLDER_GRACE_MS = 500;
/** A round trip to a distant client. An idle client delays every stop by this time. */
const SEND_ON_MS = 250;

export interface MemberPortsOptions extends ClientPortOptions {
  readonly maxConnections: { readonly clients: number; readonly metrics: number };
}

interface Listeners {
  readonly clients: ClientListener;
  readonly metrics: ClientListener;
}

/** The ports for clients and metrics. They are open before, between and during the incarnations of a member. */
export class MemberPorts {
  readonly #config: Config;
  readonly #options: MemberPortsOptions;
  readonly #room: WaitingRoom;
  #listeners: Listeners | undefined;
  #isReady = false;
  /** Set when the log is replayed. Clients get in for the status from `statusAt` on. */
  #replayed: { readonly at: number; readonly statusAt: number; readonly server: Server } | undefined;
  #isStopping = false;

  constructor(config: Config, options: MemberPortsOptions) {
    this.#config = config;
    this.#room = new WaitingRoom(
      options.env,
      (arrivedAt) => this.#offer(arrivedAt),
      config.limits.memberReceivingBytes,
    );
    this.#options = { ...options, holdNext: this.#room.holdNext };
  }

  #offer(arrivedAt: number): Offer {
    const { env, state } = this.#options;
    if (this.#isReady) return this.#replayed?.server.readiness.refusal === undefined ? "everything" : "own state";
    if (this.#replayed === undefined) return state.reason === undefined ? "soon" : "nothing";
    if (state.name === "withdrawn") return "rescue";
    const { at, statusAt, server } = this.#replayed;
    if (server.readiness.servesOwnState) return server.readiness.refusal === undefined ? "local reads" : "own state";
    // The first connections are those of clients that reconnect. Their calls would be slow to fail at a member that catches up.
    if (arrivedAt < at && state.name === "starting" && server.status().leader !== 0n) return "soon";
    return env.now() < statusAt ? "soon" : "status";
  }

  /** Does nothing if they are open. No port is open if it rejects. */
  async open(): Promise<Listeners> {
    if (this.#listeners !== undefined) return this.#listeners;
    const [config, options] = [this.#config, this.#options];
    const { env, logger, tls, auditLog, maxConnections } = options;
    const settings = { handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS, sharesPorts: config.sharesPorts };
    const common = { ...settings, env, logger, tls, auditLog, isReady: () => this.#isReady };
    const clients = await listenClient(placeholderClientServers(config, options), {
      ...common,
      maxConnections: maxConnections.clients,
      waitingRoom: this.#room,
    });
    try {
      const servers = placeholderMetricsServers(config, options);
      const metrics = await listenClient(servers, { ...common, maxConnections: maxConnections.metrics });
      this.#listeners = { clients, metrics };
      return this.#listeners;
    } catch (error) {
      await clients.close(0);
      throw error;
    }
  }

  /** See Host.attachPorts. */
  async attach(server: Server, stopping: AbortSignal, isReplayed: () => boolean): Promise<AttachedPorts> {
    const { clients, metrics } = await this.open();
    const [config, options, room] = [this.#config, this.#options, this.#room];
    const { env, logger } = options;
    const statusAt = env.now() + USUAL_START_MS;
    server.readiness.onRefusal(() => clients.renewConnections(() => true));
    const { electionMs } = config;
    moveBalancedClients(server, clients, { env, stopping, electionMs, requestTimeoutMs: requestTimeoutMs(config) });
    let isStarting = true;
    const isReady = () => !isStarting && !this.#isStopping;
    const metricsReplaced = metrics.replace(metricsServers(config, server, isReady, options), PLACEHOLDER_GRACE_MS);
    for (const address of metrics.addresses.flat()) logger.info({ address: formatAddress(address) }, "serving metrics");
    let clientsReplaced: Promise<void> | undefined;
    const takeOver = (): void => {
      const stage = { stopping, isStarting: () => isStarting };
      clientsReplaced ??= clients.replace(clientServers(config, server, stage, options), PLACEHOLDER_GRACE_MS);
      this.#replayed ??= { at: env.now(), statusAt, server };
    };
    const checkReplay = (): void => {
      if (isReplayed()) takeOver();
      else timer = env.setTimer(checkReplay, REPLAY_CHECK_MS);
    };
    let timer = env.setTimer(checkReplay, REPLAY_CHECK_MS);
    return {
      ready: () => {
        timer.cancel();
        isStarting = false;
        takeOver();
        this.#isReady = true;
        room.release();
        logReady(logger, clients);
      },
      close: async (graceMs, isReplaced) => {
        timer.cancel();
        await Promise.all([isReplaced ? this.#detach(graceMs) : this.close(graceMs), clientsReplaced, metricsReplaced]);
      },
    };
  }

  async #detach(graceMs: number): Promise<void> {
    const [config, options] = [this.#config, this.#options];
    this.#isReady = false;
    this.#replayed = undefined;
    await Promise.all([
      this.#listeners?.clients.replace(placeholderClientServers(config, options), graceMs),
      this.#listeners?.metrics.replace(placeholderMetricsServers(config, options), graceMs),
    ]);
  }

  clientCounts(): ClientCounts {
    const { connectionCount = 0, waitingHandshakes = 0 } = this.#listeners?.clients ?? {};
    return { connections: connectionCount, waitingHandshakes };
  }

  /** See Host.sendClientsOn. */
  async sendClientsOn(): Promise<void> {
    this.#isStopping = true;
    await this.#listeners?.clients.sendClientsOn(SEND_ON_MS);
  }

  async close(graceMs: number): Promise<void> {
    await Promise.all([this.#listeners?.clients.close(graceMs), this.#listeners?.metrics.close(graceMs)]);
  }
}
