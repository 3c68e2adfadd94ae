import type { NodeId } from "../../../../raft/types.ts";
import type { Backend, ReceivedFile } from "../../../../storage/backend.ts";
import { hexId } from "../../../api/ids.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Observer } from "../../../platform/metrics/observer.ts";
import type { Limits } from "../../config/limits.ts";
import { v2StoreJson } from "../../datadir/etcd/v2-store.ts";
import { OutgoingStore } from "../../datadir/files/store-file.ts";
import { answerIn, ask } from "../../peer/question.ts";
import type { PeerTransport, SnapshotMessage } from "../../peer/transport.ts";
import type { StateMachine } from "../../state/machine.ts";
import type { Scope } from "../scope.ts";
import { SNAPSHOT_FORMAT } from "./snapshot-format.ts";

export interface SnapshotSenderDeps {
  readonly env: Env;
  readonly scope: Scope;
  readonly log: Logger;
  readonly observer: Pick<Observer, "sentSnapshots" | "storeSnapshots">;
  readonly backend: Backend;
  readonly machine: Pick<StateMachine, "appliedIndex" | "appliedTerm" | "confState" | "cluster">;
  readonly transport: Pick<PeerTransport, "sendSnapshot" | "request">;
  /** Whether this member's store is corrupt. Other members must not receive it. */
  readonly isCorrupt: () => boolean;
  /** The last entry that the receiver's log is known to share with this leader's. */
  readonly matchOf: (to: NodeId) => number | undefined;
  /** Entries above this index are in memory. */
  readonly windowStart: () => number;
  /** The size of the log files beyond those that are always kept. */
  readonly extraLogBytes: () => number;
  /** Tells Raft whether the snapshot was sent, and the index of the state that was sent. */
  readonly report: (to: NodeId, ok: boolean, index: number) => void;
  readonly limits: Limits;
  readonly electionMs: number;
}

/**
 * Sends this member's state to followers that need entries which are no longer in the log.
 *
 * The snapshot contains the state at the time of the call. That is newer than the snapshot that Raft asked for, which is
 * correct because the receiver acknowledges the index that it received.
 *
 * The log after the snapshot is kept (`floor`) until the receiver has caught up with the entries in memory, but only for a
 * limited time. An acknowledged snapshot is not enough: under heavy load, the log can be cut while the receiver restarts,
 * and it would need one snapshot after another. For a replica, the size of that log is limited too.
 *
 * A failure is reported to Raft with a delay, because the next attempt may read the whole store again.
 */
export class SnapshotSender {
  readonly #deps: SnapshotSenderDeps;
  /** Snapshots that are being sent or were sent recently. The log after them is kept. */
  readonly #held = new Set<{ readonly to: NodeId; readonly index: number }>();
  /** The transfers, with their receivers. */
  readonly #running = new Map<Promise<void>, NodeId>();

  constructor(deps: SnapshotSenderDeps) {
    this.#deps = deps;
  }

  /** Entries above this index must stay in the log. */
  get floor(): number {
    let floor = Number.POSITIVE_INFINITY;
    for (const held of this.#held) {
      const match = this.#deps.matchOf(held.to) ?? 0;
      if (match >= held.index && match >= this.#deps.windowStart()) this.#held.delete(held);
      else if (this.#isReplica(held.to) && this.#isLogTooLong) this.#held.delete(held);
      else floor = Math.min(floor, Math.max(held.index, match));
    }
    return floor;
  }

  get #isLogTooLong(): boolean {
    const { extraLogBytes, limits, backend } = this.#deps;
    return extraLogBytes() > Math.max(limits.replicaLogBytes, backend.inUseBytes);
  }

  #isReplica(id: NodeId): boolean {
    return this.#deps.machine.cluster.member(id)?.role === "replica";
  }

  /** Starts to send a snapshot. Must be called between the apply of two entries. Never throws; `report` gets the result. */
  send(message: SnapshotMessage): void {
    if (this.#deps.scope.hasEnded) return;
    // The majority may need a voter, so it must not wait for slow replicas.
    const rivals = [...this.#running.values()].filter((to) => this.#isReplica(to) === this.#isReplica(message.to));
    if (rivals.length >= this.#deps.limits.outgoingSnapshots || this.#deps.isCorrupt()) {
      this.#failed(message.to);
      return;
    }
    const sending = this.#send(message).then(() => {
      this.#running.delete(sending);
    });
    this.#running.set(sending, message.to);
  }

  /** Never rejects. */
  async #send({ from, to, term }: SnapshotMessage): Promise<void> {
    const { env, log, observer, backend, machine, transport, isCorrupt, report, limits } = this.#deps;
    const { signal } = this.#deps.scope;
    const { appliedIndex, appliedTerm, confState, cluster } = machine;
    // A message cannot name a term after its own, which a donor sets low (donor.ts). The file has the true one.
    const metadata = { index: appliedIndex, term: Math.min(appliedTerm, term), confState };
    const data = Buffer.from(v2StoreJson(cluster, metadata.index));
    const store = new OutgoingStore(backend);
    const held = { to, index: metadata.index };
    this.#held.add(held);
    const startedAt = env.now();
    const about = { "snapshot-index": metadata.index, to: hexId(to) };
    const counts = observer.sentSnapshots.of(hexId(to));
    counts.running++;
    let ok = false;
    try {
      const checkSendable = (): void => {
        if (isCorrupt()) throw new Error("the store of this member is corrupt");
      };
      const received = await this.#segmentsAt(to);
      const prepared = await store.prepare(signal, checkSendable, received !== undefined, received);
      const { bytes, chunks: file, hasSegments } = prepared;
      log.info({ ...about, bytes, format: hasSegments ? "segments" : "bbolt" }, "sending database snapshot");
      const message: SnapshotMessage = { type: "MsgSnap", from, to, term, snapshot: { metadata, data } };
      await transport.sendSnapshot(to, { message, file, hasSegments }, signal);
      ok = true;
      const ms = env.now() - startedAt;
      counts.seconds.observe(ms / 1_000);
      log.info({ ...about, bytes, took: `${Math.round(ms)}ms` }, "sent database snapshot");
    } catch (error) {
      // The peer failed, or this member stops. The store itself reports errors of the disk.
      if (!signal.aborted) log.warn({ ...about, error: String(error) }, "failed to send database snapshot");
    }
    counts.running--;
    if (ok) counts.succeeded++;
    else counts.failed++;
    try {
      await store.close();
      observer.storeSnapshots.observe((env.now() - startedAt) / 1_000);
    } catch (error) {
      log.warn({ ...about, error: String(error) }, "could not end reading for a snapshot");
    }
    if (ok) this.#deps.scope.after(limits.snapshotHoldMs, () => this.#held.delete(held));
    else this.#held.delete(held);
    if (signal.aborted) return;
    if (ok) report(to, ok, metadata.index);
    else this.#failed(to);
  }

  /**
   * Returns what the member has from an earlier attempt, or undefined if it takes no segments. Every member takes a bbolt file, so that
   * is sent to one that does not answer in time.
   */
  async #segmentsAt(to: NodeId): Promise<ReceivedFile[] | undefined> {
    return answerIn(await ask(this.#deps, to, SNAPSHOT_FORMAT));
  }

  #failed(to: NodeId): void {
    this.#deps.scope.after(this.#deps.limits.snapshotRetryMs, () => this.#deps.report(to, false, 0));
  }

  /** Resolves when no snapshot reads the store any more. */
  async settled(): Promise<void> {
    await Promise.all(this.#running.keys());
  }
}
