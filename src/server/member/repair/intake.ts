import { must } from "../../../../raft/assert.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import { type MemberState, stateText } from "../../../platform/member-state.ts";
import { type PeerCallbacks, type SnapshotMessage, SnapshotRefusedError } from "../../peer/transport.ts";
import type { Repair } from "../../recovery/heal/repair.ts";
import { formatAnswer, SNAPSHOT_FORMAT } from "../../replication/snapshots/snapshot-format.ts";
import { SnapshotReceiver, type SnapshotReceiverDeps } from "../../replication/snapshots/snapshot-receiver.ts";
import type { Copies } from "./copies.ts";

export interface IntakeDeps extends Omit<SnapshotReceiverDeps, "commitIndex" | "onReceived" | "inspect" | "memberDir"> {
  readonly state: MemberState;
  /** Called before anything is written to the disk. */
  readonly prepare: () => Promise<void>;
  readonly repair: Pick<Repair, "receivingDir" | "misfitOf" | "lossThrough">;
  readonly copies: Pick<Copies, "handle">;
  /** Called when a transfer has ended, with or without a result. */
  readonly onEnded: () => void;
}

/** The peer port of a member that heals or joins. It accepts one state that is recent enough, and takes no part in Raft. */
export class Intake implements PeerCallbacks {
  /** The received state. It is complete and on disk. */
  point: LogPoint | undefined;
  objection: string | undefined;
  /** Why the last transfer failed. */
  failure: Error | undefined;
  isReceiving = false;
  readonly placeholderText: string;
  readonly #deps: IntakeDeps;
  readonly #receiver: SnapshotReceiver;
  /** The lowest index that a donor has named during this healing. */
  #floor: Promise<number> = Promise.resolve(Number.POSITIVE_INFINITY);

  constructor(deps: IntakeDeps) {
    this.#deps = deps;
    this.placeholderText = stateText({ name: deps.state.name });
    this.#receiver = new SnapshotReceiver({
      ...deps,
      commitIndex: () => 0,
      memberDir: deps.repair.receivingDir,
      inspect: async (rows, point) => {
        const misfit = await deps.repair.misfitOf(rows, point);
        if (misfit !== undefined) throw new SnapshotRefusedError(409, misfit);
        this.objection = await deps.repair.lossThrough(rows, point);
        if (this.objection !== undefined) throw new SnapshotRefusedError(409, this.objection);
      },
      onReceived: async ({ snapshot: { metadata } }) => {
        this.point = { index: metadata.index, term: metadata.term };
        return true;
      },
    });
  }

  /** Whether a transfer runs, or has a result. */
  get hasNews(): boolean {
    return this.isReceiving || this.point !== undefined || this.failure !== undefined;
  }

  takeFailure(): Error {
    const failure = must(this.failure, "a transfer has failed");
    this.failure = undefined;
    return failure;
  }

  /** Must be called when a donor is asked, because its state may arrive before its answer. The caller reports a rejection. */
  expect(index: Promise<number | undefined>): void {
    const answered = index.catch(() => undefined);
    this.#floor = Promise.all([this.#floor, answered]).then(([floor, named]) => Math.min(floor, named ?? floor));
  }

  /** Whether a donor has promised a state. */
  async expectsState(): Promise<boolean> {
    return Number.isFinite(await this.#floor);
  }

  async onSnapshot(message: SnapshotMessage, file: AsyncIterable<Buffer>): Promise<void> {
    // A snapshot from before this healing may lack entries that this member has acknowledged.
    const isRecent = message.snapshot.metadata.index >= (await this.#floor);
    if (!isRecent || this.point !== undefined) throw new SnapshotRefusedError(503, "the member needs another state");
    if (this.isReceiving) throw new SnapshotRefusedError(503, "the member is receiving another state");
    this.isReceiving = true;
    try {
      await this.#deps.prepare();
      // The sender need not lead, so its term says nothing about the state.
      await this.#receiver.receive({ ...message, term: Number.MAX_SAFE_INTEGER }, file);
    } catch (error) {
      this.failure = error instanceof Error ? error : new Error(String(error));
      throw error;
    } finally {
      this.isReceiving = false;
      this.#deps.onEnded();
    }
  }

  /** Resolves when all disk access has ended. */
  stop(): Promise<void> {
    return this.#receiver.stop();
  }

  readonly handle: PeerCallbacks["handle"] = async (_method, path) => {
    if (path === SNAPSHOT_FORMAT.path) return formatAnswer(this.#receiver.receivedFiles);
    return (await this.#deps.copies.handle(path)) ?? { status: 503, body: `${this.placeholderText}\n` };
  };
  readonly isRemoved = (): boolean => false;
  // The member must not vote, acknowledge or confirm anything before it has its new data.
  readonly onMessage = ignore;
  readonly onUnreachable = ignore;
  readonly onGone = ignore;
  readonly onRemoved = ignore;
}

const ignore = (): void => undefined;
