import type { IncomingMessage } from "node:http";
import { DecodeError } from "../../../proto/codec.ts";
import type { Message, NodeId } from "../../../raft/types.ts";
import type { Env } from "../../platform/env.ts";
import { describe } from "./http-client.ts";
import type { PeerLimits } from "./limits.ts";
import { decodeMessage } from "./message-codec.ts";
import { BrokenBodyError, SnapshotBody } from "./snapshot-body.ts";
import { type PeerCallbacks, type SnapshotMessage, SnapshotRefusedError } from "./transport.ts";

export interface SnapshotIntakeOptions {
  readonly env: Env;
  readonly limits: PeerLimits;
  readonly memberId: NodeId;
  readonly onSnapshot: PeerCallbacks["onSnapshot"];
}

interface Reception {
  readonly from: NodeId;
  readonly body: SnapshotBody;
  readonly done: Promise<void>;
}

/**
 * Receives one snapshot at a time.
 *
 * If the same sender starts another snapshot, it has given up the previous one, although it may take long to detect
 * that the previous connection is dead. So the new snapshot replaces the previous one. But if the previous one has
 * arrived completely, it is finished first and the new one is refused.
 */
export class SnapshotIntake {
  readonly #options: SnapshotIntakeOptions;
  #current: Reception | undefined;

  constructor(options: SnapshotIntakeOptions) {
    this.#options = options;
  }

  /** Rejects with BrokenBodyError if the connection has ended, so that the sender cannot get a response. */
  async receive(from: NodeId, request: IncomingMessage): Promise<void> {
    const { env, limits } = this.#options;
    const earlier = this.#current;
    if (earlier !== undefined && (earlier.from !== from || earlier.body.isWhole)) {
      throw new SnapshotRefusedError(503, "another snapshot is being received");
    }
    earlier?.body.abandon("its sender has started another snapshot");
    const body = new SnapshotBody(env, request, limits.snapshotIdleMs);
    this.#current = { from, body, done: this.#receiveAfter(earlier, from, body) };
    await this.#current.done;
  }

  async #receiveAfter(earlier: Reception | undefined, from: NodeId, body: SnapshotBody): Promise<void> {
    // `onSnapshot` must not be called while the previous call is in progress.
    await Promise.allSettled([earlier?.done]);
    try {
      await this.#options.onSnapshot(await this.#message(from, body), body.file());
    } catch (error) {
      throw body.isBroken ? new BrokenBodyError(describe(error)) : error;
    } finally {
      body.release();
      if (this.#current?.body === body) this.#current = undefined;
    }
  }

  async #message(from: NodeId, body: SnapshotBody): Promise<SnapshotMessage> {
    const { limits, memberId } = this.#options;
    let message: Message;
    try {
      message = decodeMessage(await body.message(limits.snapshotMessageBytes, limits.bodyTimeoutMs));
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      throw new SnapshotRefusedError(400, `failed to decode raft message (${error.message})`);
    }
    if (message.type !== "MsgSnap") {
      throw new SnapshotRefusedError(400, `unexpected raft message type ${message.type} on snapshot path`);
    }
    if (message.to !== memberId) throw new SnapshotRefusedError(412, "to field mismatch");
    if (message.from !== from) throw new SnapshotRefusedError(400, "from field mismatch");
    return message;
  }
}
