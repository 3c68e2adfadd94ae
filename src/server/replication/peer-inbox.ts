import type { Input, Message, NodeId } from "../../../raft/types.ts";
import type { QuietLog } from "../../platform/logging/quiet-log.ts";
import type { MemberData } from "../datadir/start/member-data.ts";
import { type PeerCallbacks, type SnapshotMessage, SnapshotRefusedError } from "../peer/transport.ts";
import { withoutNestedPuts, withoutUnknownCommands } from "./forwarded-proposals.ts";
import type { LostDiskCheck } from "./lost-disk-check.ts";

export interface PeerHandlers {
  readonly lostDiskCheck: Pick<LostDiskCheck, "admits">;
  readonly log: QuietLog;
  readonly isNospace: () => boolean;
  readonly enqueue: (input: Input) => void;
  readonly receiveSnapshot: PeerCallbacks["onSnapshot"];
  readonly routes: PeerCallbacks["handle"];
  /** Another member refused this member because it was removed. */
  readonly onRefused: () => void;
}

const STARTING = "the member is starting";

/**
 * Receives messages and requests of the other members. They can connect as soon as the transport listens, which is
 * before this member has started. Until `open`, their Raft messages are dropped, and their requests get the status 503.
 */
export class PeerInbox implements PeerCallbacks {
  readonly #data: Pick<MemberData, "memberId" | "machine" | "ahead">;
  #handlers: PeerHandlers | undefined;

  constructor({ memberId, machine, ahead }: MemberData) {
    this.#data = { memberId, machine, ahead };
  }

  open(handlers: PeerHandlers): void {
    this.#handlers = handlers;
  }

  /**
   * Decides from which members this member accepts Raft messages.
   *
   * It refuses a removed member as soon as the removal is committed here, even if it is not applied yet. After
   * --force-new-cluster, a removed member may know a leader and entries that this cluster must not receive.
   *
   * While this member is the only voter, it also refuses unknown members. A member that it does not know cannot belong to
   * its cluster, because it has decided every change since it became the only voter. Such a member was added by others
   * after this member had lost contact with them, and before they were removed by force.
   */
  admits(from: NodeId): boolean {
    const cluster = this.#cluster;
    if (cluster.member(from) !== undefined) return true;
    const voters = cluster.members().filter(({ role }) => role === "voter");
    return !cluster.isRemoved(from) && !(voters.length === 1 && voters[0]?.id === this.#data.memberId);
  }

  get #cluster() {
    const { machine, ahead } = this.#data;
    return machine.appliedIndex < ahead.index ? ahead.cluster : machine.cluster;
  }

  onMessage(message: Message): void {
    const handlers = this.#handlers;
    if (handlers === undefined || !this.admits(message.from) || !handlers.lostDiskCheck.admits(message.from)) return;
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
    if (!this.admits(message.from)) throw new SnapshotRefusedError(404, "error sender not found");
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
    return this.#cluster.isRemoved(id);
  }

  readonly handle: PeerCallbacks["handle"] = async (...request) => {
    if (this.#handlers === undefined) return { status: 503, body: `${STARTING}\n` };
    return await this.#handlers.routes(...request);
  };
}
