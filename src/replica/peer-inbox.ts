import type { Input, Message, NodeId } from "../../raft/types.ts";
import {
  type PeerCallbacks,
  type PeerHttpAnswer,
  type PeerHttpHandler,
  type SnapshotMessage,
  SnapshotRefusedError,
} from "../peer/transport.ts";
import type { QuietLog } from "../platform/logging/quiet-log.ts";
import type { Admission } from "./admission.ts";
import { withoutNestedPuts, withoutUnknownCommands } from "./forwarded-proposals.ts";
import type { LostDiskCheck } from "./lost-disk-check.ts";

export interface PeerHandlers {
  readonly lostDiskCheck: Pick<LostDiskCheck, "admits">;
  readonly log: QuietLog;
  readonly isNospace: () => boolean;
  readonly enqueue: (input: Input) => void;
  readonly receiveSnapshot: PeerCallbacks["onSnapshot"];
  readonly routes: PeerHttpHandler;
  /** Another member refused this member because it was removed. */
  readonly onRefused: () => void;
}

const STARTING = "the member is starting";

/**
 * Receives messages and requests of the other members. They can connect as soon as the transport listens, which is
 * before this member has started. Until `open`, their Raft messages are dropped, and their requests get the status 503.
 */
export class PeerInbox implements PeerCallbacks {
  readonly #admission: Admission;
  #handlers: PeerHandlers | undefined;

  constructor(admission: Admission) {
    this.#admission = admission;
  }

  open(handlers: PeerHandlers): void {
    this.#handlers = handlers;
  }

  onMessage(message: Message): void {
    const handlers = this.#handlers;
    if (
      handlers === undefined ||
      !this.#admission.admits(message.from) ||
      !handlers.lostDiskCheck.admits(message.from)
    ) {
      return;
    }
    const known = withoutUnknownCommands(message, handlers.log);
    const safe = known && withoutNestedPuts(known, handlers.isNospace, handlers.log);
    if (safe !== undefined) handlers.enqueue({ kind: "message", message: safe });
  }

  onUnreachable(id: NodeId): void {
    this.#handlers?.enqueue({ kind: "unreachable", node: id });
  }

  onGone(id: NodeId): void {
    this.#handlers?.enqueue({ kind: "gone", node: id });
  }

  async onSnapshot(message: SnapshotMessage, file: AsyncIterable<Buffer>): Promise<void> {
    if (this.#handlers === undefined) throw new SnapshotRefusedError(503, STARTING);
    if (!this.#admission.admits(message.from)) throw new SnapshotRefusedError(404, "error sender not found");
    // A snapshot would hide that this member has lost its disk (lost-disk-check.ts).
    if (!this.#handlers.lostDiskCheck.admits(message.from)) {
      throw new SnapshotRefusedError(503, "this member does not know yet who it is");
    }
    await this.#handlers.receiveSnapshot(message, file);
  }

  onRemoved(): void {
    this.#handlers?.onRefused();
  }

  isRemoved(id: NodeId): boolean {
    return this.#admission.isRemoved(id);
  }

  async handle(...request: Parameters<PeerHttpHandler>): Promise<PeerHttpAnswer | undefined> {
    if (this.#handlers === undefined) return { status: 503, body: `${STARTING}\n` };
    return await this.#handlers.routes(...request);
  }
}
