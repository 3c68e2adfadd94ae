import * as v from "valibot";
import { hexId } from "../../../api/ids.ts";
import { count, objectOf, parseAs } from "../../../platform/schemas.ts";
import { askWithin, type UntimedQuestion } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";

/** Fewer clients connect to another member within two seconds, so they need no protection. */
const FLEET_CONNECTIONS = 500;
/** Fewer handshakes are the usual coming and going of clients. */
const BACKLOG_HANDSHAKES = 20;
/** By default, Kubernetes kills a container 30 s after SIGTERM. */
const LONGEST_WAIT_MS = 20_000;
const PAUSE_MS = 250;

export interface ClientCounts {
  readonly connections: number;
  /** The connections that wait for their TLS handshake. */
  readonly waitingHandshakes: number;
}

export interface HandshakesAnswer {
  readonly member: string;
  readonly waiting: number;
}

const handshakesAnswerSchema = objectOf<HandshakesAnswer>({ member: v.string(), waiting: count });

export const HANDSHAKES: UntimedQuestion<HandshakesAnswer> = {
  method: "GET",
  path: "/quorate/handshakes",
  limits: { maxResponseBytes: 1_024 },
  read: ({ body }) => parseAs(handshakesAnswerSchema, body),
  authorOf: ({ member }) => member,
};

/**
 * Delays the stop of a member while thousands of clients still reconnect to a peer. Otherwise a rolling restart ends their leases:
 *
 * 1. Member A restarts, and is ready after seconds. The handshakes of all clients take much longer.
 * 2. Members B and C restart in turn.
 * 3. A client that still waits at A now has no connection, and cannot renew its lease.
 */
export class Reconnections {
  readonly #replicator: Replicator;
  readonly #isServing: () => boolean;
  readonly #clients: () => ClientCounts;

  constructor(
    replicator: Replicator,
    isServing: () => boolean,
    clients: () => ClientCounts = () => ({ connections: 0, waitingHandshakes: 0 }),
  ) {
    this.#replicator = replicator;
    this.#isServing = isServing;
    this.#clients = clients;
  }

  answer(): HandshakesAnswer {
    return { member: hexId(this.#replicator.memberId), waiting: this.#clients().waitingHandshakes };
  }

  /** `signalAt` is when the member was told to stop. A wait for its turn counts towards the time that its supervisor allows. */
  async wait(signalAt: number): Promise<void> {
    const { env, log, scope, config } = this.#replicator;
    const allowedMs = Math.max(LONGEST_WAIT_MS, config.join?.stopWaitMs ?? 0);
    const endAt = Math.min(env.now() + LONGEST_WAIT_MS, signalAt + allowedMs);
    for (let round = 0; env.now() < endAt && this.#servesFleet() && (await this.#hasBusyPeer(endAt)); round++) {
      if (round === 0)
        log.info({ "at-most-ms": LONGEST_WAIT_MS }, "waiting until clients have reconnected to the other members");
      await scope.sleep(PAUSE_MS);
    }
  }

  #servesFleet(): boolean {
    const { scope, withdrawn } = this.#replicator;
    if (scope.hasEnded || withdrawn.aborted || !this.#isServing()) return false;
    const { connections, waitingHandshakes } = this.#clients();
    return connections - waitingHandshakes >= FLEET_CONNECTIONS;
  }

  async #hasBusyPeer(endAt: number): Promise<boolean> {
    const { env, machine, transport, electionMs, hasReplicaRole } = this.#replicator;
    // Replicas have clients of their own.
    const peers = machine.cluster
      .members()
      .filter(({ id, role }) => (role === "replica") === hasReplicaRole && transport.activeSince(id) !== undefined);
    const timeoutMs = Math.min(electionMs, endAt - env.now());
    const outcomes = await Promise.all(
      peers.map(({ id }) => askWithin(this.#replicator, id, HANDSHAKES, { timeoutMs })),
    );
    // A crowd of handshakes can also delay the answer. A peer that has failed soon loses its connection.
    return outcomes.some((outcome) =>
      outcome.kind === "answered"
        ? outcome.answer.waiting >= BACKLOG_HANDSHAKES
        : outcome.kind === "silent" && !outcome.error.isPortClosed,
    );
  }
}
