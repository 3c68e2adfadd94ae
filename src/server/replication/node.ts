import { assert } from "../../../raft/assert.ts";
import { isCommitUntold, step, takeReady, windowStart } from "../../../raft/raft.ts";
import type {
  Digest,
  Input,
  LogRead,
  Message,
  NodeId,
  Persist,
  ReadPoint,
  Ready,
  SoftState,
} from "../../../raft/types.ts";
import { entryBytes } from "../../../raft/types.ts";
import { type Wal, WalDamagedError } from "../../../storage/wal/wal.ts";
import { digestAfter, readDigest } from "../../../storage/wal/wal-digest.ts";
import { errors } from "../../api/errors.ts";
import type { Timer } from "../../platform/env.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import type { Config } from "../config/config.ts";
import type { Limits } from "../config/limits.ts";
import { Applier, type ApplierDeps } from "./applier.ts";
import { CommitNews } from "./commit-news.ts";
import { Flusher } from "./flusher.ts";
import type { Part } from "./part.ts";
import { ReplicaBatches } from "./replica-batches.ts";
import { SpareFollowers } from "./spare-followers.ts";
import { Submitter, type SubmitterDeps } from "./submitter.ts";

/**
 * A member gets entries only if it has the state from which they continue. So a member with an empty log always gets a
 * snapshot, and entry 1 is never sent. The initial members of a cluster write that entry themselves.
 *
 * An empty store and the whole log do not always lead to the state of this member, and nothing on its disk proves that they do:
 *
 * - `etcdutl snapshot restore` puts the data beside a log that contains only the members. Adoptions, returns to etcd and
 *   forced clusters keep that log.
 * - Healing can put the state of another member beside this member's log, and operators replace etcd's database by hand.
 * - A member of a lower version cannot apply the entries from before a downgrade.
 */
const FIRST_SENT = 2;
/** With this many waiting callers, a leader collects proposals until the previous batch is committed. Fewer would notice the delay. */
const CROWD = 128;

type NodeConfig = Pick<Config, "heartbeatMs" | "backendFlushMs" | "windowEntries" | "limits">;

/** What the node drives. Callbacks must not throw, and may call the node only through `enqueue`. */
export interface NodeDeps extends ApplierDeps {
  readonly wal: Wal;
  readonly observer: Pick<Observer, "flushes" | "steps">;
  readonly proposals: ApplierDeps["proposals"] & SubmitterDeps["proposals"];
  readonly send: (messages: readonly Message[]) => void;
  /** Asked directly before Raft gets the message. */
  readonly refuses?: (message: Message) => boolean;
  /** The state machine has applied everything up to this index. Called once per batch, after the parts were notified. */
  readonly onAppliedIndex: (index: number) => void;
  /**
   * Called once per heartbeat interval, by a timer that was `lateMs` late. `writingSince` is the start of the oldest
   * unfinished write, or prefetch, for which this member waits.
   */
  readonly onTick?: (lateMs: number, writingSince: number | undefined) => void;
  readonly onReads: (points: readonly ReadPoint[]) => void;
  readonly onSoftState: (state: SoftState) => void;
  /** The state machine is on disk up to this index. */
  readonly onFlushed: (index: number) => void;
  /** A follower needs an entry that the log no longer has. Raft must learn of a snapshot that can replace it. */
  readonly onEntriesGone: () => void;
  /** Sends a snapshot. It does not use the message streams, because it contains the whole state. */
  readonly sendSnapshot: (message: Message & { readonly type: "MsgSnap" }) => void;
  /**
   * The log on disk now starts from a received snapshot, and the state machine in memory is obsolete. The node does
   * nothing more. The caller must restart the member from its disk.
   */
  readonly onReplaced: () => void;
  /** The disk failed, or the member has a bug. It can no longer keep its guarantees: the process must end. */
  readonly onFatal: (error: unknown) => void;
}

/**
 * Drives Raft, the log and the state machine: one queue of inputs, processed once per turn of the event loop.
 *
 * How a write becomes durable:
 * 1. The leader sends the entry to the followers while `wal.append` writes it to the leader's own disk.
 * 2. Each member syncs its log. A follower's acknowledgement waits in `thenSend` for that sync. The leader counts itself
 *    only after `persisted`, which also follows the sync.
 * 3. The entry is committed when a quorum has acknowledged it, so it is on the synced disks of a quorum.
 *
 * `committed` contains only entries that are also on this member's disk. So the state store is never ahead of the log
 * from which it is recovered.
 */
export class Node {
  readonly #deps: NodeDeps;
  readonly #options: NodeConfig;
  readonly #limits: Limits;
  readonly #flusher: Flusher;
  readonly #commitNews: CommitNews;
  readonly #applier: Applier;
  readonly #submitter: Submitter;
  readonly #spare: SpareFollowers;
  readonly #replicaBatches: ReplicaBatches;
  #inputs: Input[] = [];
  #scheduled = false;
  #soft: SoftState = { role: "follower", term: 0, leader: 0n };
  #tickTimer: Timer | undefined;
  #gatherTimer: Timer | undefined;
  /** The last tick at which more changes could be staged. */
  #hadRoomAt = 0;
  /** Start times of the appends in flight (env.now()), oldest first. They end in this order unless the node fails. */
  readonly #appendsSince: number[] = [];
  #lastAppendAt = 0;
  /** Called when no append is in flight any more. */
  #allAppended: () => void = () => undefined;
  /** Reads of the log in flight, by follower and first index. */
  readonly #logReads = new Map<string, Promise<void>>();
  /** The end of the last read of the log, where the next one usually continues. */
  #lastRead: { readonly next: number; readonly digest: Digest } | undefined;
  #isInstalling = false;
  /** Callers of `turned`, notified at the end of the turn. */
  #turned: ((isInstalling: boolean) => void)[] = [];
  #state: "new" | "running" | "stopping" | "stopped" | "replaced" | "failed" = "new";

  constructor(deps: NodeDeps, options: NodeConfig) {
    this.#deps = deps;
    this.#options = options;
    this.#limits = options.limits;
    const { env, machine, onFlushed } = deps;
    this.#flusher = new Flusher({
      ...deps,
      appliedIndex: () => machine.appliedIndex,
      onFlushed: (index) => {
        onFlushed(index);
        // Too many staged changes may have stopped the apply.
        this.wake();
      },
      onFailed: (error) => this.#fail(error),
      intervalMs: options.backendFlushMs,
      atBytes: options.limits.flushAtBytes,
    });
    this.#applier = new Applier(deps, options, {
      wake: () => this.wake(),
      applied: (index) => {
        this.#hideFirstEntry();
        deps.onAppliedIndex(index);
        this.#drainReady();
      },
      // The store may have been closed meanwhile.
      failed: (error) => this.#hasTurns && this.#fail(error),
    });
    this.#submitter = new Submitter(deps, options.limits.raftMessageBytes);
    this.#spare = new SpareFollowers(env, deps.raft, deps.send);
    this.#replicaBatches = new ReplicaBatches(env, deps.raft, deps.send);
    this.#commitNews = new CommitNews({
      env,
      withinMs: options.limits.commitNewsMs,
      tell: () => this.enqueue({ kind: "tellCommit" }),
    });
  }

  get softState(): SoftState {
    return this.#soft;
  }

  /** Notifies `parts` of each applied entry, in this order. */
  start(parts: readonly Part[]): void {
    assert(this.#state === "new", "a node starts once");
    this.#applier.parts = parts;
    this.#state = "running";
    this.#hideFirstEntry();
    this.#tick();
    this.wake();
  }

  /** Queues an input for the next turn. After a stop or a failure, the input is dropped. */
  readonly enqueue = (input: Input): void => {
    if (!this.#hasTurns) return;
    this.#inputs.push(input);
    this.wake();
  };

  /** Resolves when Raft has processed all queued inputs. The result says whether the log will start from a snapshot. */
  turned(): Promise<boolean> {
    return new Promise((resolve) => {
      if (!this.#hasTurns) return resolve(this.#isInstalling);
      this.#turned.push(resolve);
      this.wake();
    });
  }

  /** Schedules a turn if none is scheduled. Needed after an input was queued, or when proposals are held. */
  wake(): void {
    if (this.#scheduled || !this.#hasTurns) return;
    this.#scheduled = true;
    this.#deps.env.scheduler.first(this.#onTurn);
  }

  readonly #onTurn = (): void => {
    this.#scheduled = false;
    this.#guard(() => this.#turn());
  };

  /**
   * Stops the node. Resolves when the log and the applied state are on disk. After a failure, the state is not flushed,
   * because the failure may have interrupted the apply of an entry.
   */
  async stop(): Promise<void> {
    if (this.#state === "running") this.#state = "stopping";
    else if (this.#state !== "replaced") return;
    this.#endTimers();
    while (this.#appendsSince.length > 0 || this.#logReads.size > 0 || this.#flusher.flushing !== undefined) {
      await Promise.all([this.#appended(), ...this.#logReads.values(), this.#flusher.flushing]);
    }
    // The node may have failed, or a snapshot may have replaced its state.
    if (!this.#hasTurns) return;
    this.#end("stopped");
    if (this.#deps.backend.stagedBytes > 0) await this.#deps.backend.flush();
  }

  /** Ends all work at once, as after a failure: nothing more is acknowledged, applied or flushed. */
  abandon(): void {
    this.#end("failed");
    this.#soft = { role: "follower", term: this.#soft.term, leader: 0n };
    this.#deps.onSoftState(this.#soft);
  }

  #endTimers(): void {
    this.#tickTimer?.cancel();
    this.#gatherTimer?.cancel();
    this.#flusher.end();
    this.#commitNews.end();
    this.#spare.release();
    this.#replicaBatches.release();
  }

  get #hasTurns(): boolean {
    return this.#state === "running" || this.#state === "stopping";
  }

  #end(state: "stopped" | "replaced" | "failed"): void {
    this.#state = state;
    this.#settleTurned();
    this.#endTimers();
  }

  #tick(): void {
    const { env, backend, onTick } = this.#deps;
    const dueAt = env.now() + this.#options.heartbeatMs;
    this.#tickTimer = env.setTimer(() => {
      // A flush delays the apply only from when too many changes are staged. Until then, it yields to the apply and takes long.
      if (backend.stagedBytes < this.#limits.stagedBytes) this.#hadRoomAt = dueAt;
      const began = this.#hadRoomAt === dueAt ? undefined : this.#flusher.flushingSince;
      const flushingSince = began === undefined ? undefined : Math.max(began, this.#hadRoomAt);
      const { fetchingSince } = this.#applier;
      const starts = [this.#appendsSince[0], flushingSince, fetchingSince].filter((since) => since !== undefined);
      onTick?.(env.now() - dueAt, starts.length === 0 ? undefined : Math.min(...starts));
      this.#spare.tick();
      this.enqueue({ kind: "tick" });
      if (this.#state === "running") this.#tick();
    }, this.#options.heartbeatMs);
  }

  #guard(work: () => void): void {
    if (!this.#hasTurns) return;
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#state === "failed") return;
    this.#end("failed");
    this.#deps.onFatal(error);
  }

  #turn(): void {
    const { raft, refuses } = this.#deps;
    const inputs = this.#inputs;
    this.#inputs = [];
    // A leader that lags in applying takes no proposals. The write window of a follower opens when the follower has applied, so a
    // faster follower would leave the leader ever further behind, and the leases with it.
    const isLagging = this.#soft.role === "leader" && this.#applier.isLagging;
    let waitingBytes = 0;
    for (const input of inputs) {
      if (input.kind === "unreachable") this.#submitter.unreachable(input.node);
      if (isLagging && input.kind === "message" && input.message.type === "MsgProp") {
        // Raft would drop further proposals anyway, when it gets all of them at once.
        if (waitingBytes >= this.#limits.raftUncommittedBytes) continue;
        for (const entry of input.message.entries) waitingBytes += entryBytes(entry);
        this.#inputs.push(input);
      } else if (input.kind !== "message") step(raft, input);
      else if (!refuses?.(input.message)) {
        step(raft, input);
        if (!this.#isReplica(input.message.from)) this.#spare.received(input.message);
      }
    }
    this.#drainReady();
    if (isLagging) this.#applier.wakeUnlessFetching();
    else this.#submitProposals();
    if (this.#applier.hasEntries) {
      this.#applier.applySome();
      this.#flusher.schedule();
    }
    this.#settleTurned();
    this.#commitNews.update(isCommitUntold(raft));
  }

  /** Called at the end of a turn, and when no further turn will come. */
  #settleTurned(): void {
    if (this.#turned.length === 0) return;
    const turned = this.#turned;
    this.#turned = [];
    for (const resolve of turned) resolve(this.#isInstalling);
  }

  #submitProposals(): void {
    if (this.#submitter.resendLost()) this.#drainReady();
    if (this.#deps.proposals.heldCount === 0 || this.#isGathering() || !this.#submitter.submitHeld(this.#soft)) return;
    this.#applier.proposed();
    this.#drainReady();
  }

  /**
   * Whether the leader collects proposals while it writes the previous batch. Without that, it would send them to the
   * followers one by one, and every message wakes up a process. The delay is short, because a quorum of followers can
   * commit without the leader's disk: a leader whose disk hangs must not block them.
   */
  #isGathering(): boolean {
    const { raft, proposals } = this.#deps;
    const awaitsCommit = raft.log.commit < raft.log.stable && proposals.waitingCount >= CROWD;
    const oldestAt = this.#appendsSince[0] ?? (awaitsCommit ? this.#lastAppendAt : undefined);
    if (oldestAt === undefined || this.#soft.role !== "leader" || this.#state !== "running") return false;
    const leftMs = oldestAt + this.#limits.gatherMs - this.#deps.env.now();
    if (leftMs <= 0) return false;
    this.#gatherTimer ??= this.#deps.env.setTimer(() => {
      this.#gatherTimer = undefined;
      this.wake();
    }, leftMs);
    return true;
  }

  #drainReady(): void {
    for (let ready = takeReady(this.#deps.raft); ready !== undefined; ready = takeReady(this.#deps.raft)) {
      this.#carryOut(ready);
    }
  }

  #carryOut(ready: Ready): void {
    if (ready.softState !== undefined) {
      this.#soft = ready.softState;
      this.#deps.onSoftState(ready.softState);
    }
    this.#send(ready.messages);
    if (ready.persist !== undefined) this.#persist(ready.persist);
    this.#applier.add(ready.committed);
    if (ready.reads.length > 0) this.#deps.onReads(ready.reads);
    for (const request of ready.logReads) this.#readLog(request);
  }

  #send(messages: readonly Message[]): void {
    if (messages.length === 0) return;
    const snapshots = messages.filter((message) => message.type === "MsgSnap");
    for (const message of snapshots) this.#deps.sendSnapshot(message);
    const others = snapshots.length === 0 ? messages : messages.filter((message) => message.type !== "MsgSnap");
    this.#spare.send(others.filter(({ to }) => !this.#isReplica(to)));
    for (const message of others) if (this.#isReplica(message.to)) this.#replicaBatches.send(message);
  }

  #isReplica(id: NodeId): boolean {
    const { raft, machine } = this.#deps;
    return raft.learners.length > 0 && machine.cluster.member(id)?.role === "replica";
  }

  #persist(persist: Persist): void {
    const { hardState, entries, mustSync, snapshot } = persist;
    if (snapshot !== undefined) this.#isInstalling = true;
    const point = snapshot && { snapshot: { index: snapshot.metadata.index, term: snapshot.metadata.term } };
    this.#deps.wal.append({ hardState, entries, mustSync, ...point }).then(
      () => {
        this.#appendEnded();
        this.#guard(() => this.#persisted(persist));
      },
      (error: unknown) => {
        this.#appendEnded();
        this.#fail(error);
      },
    );
    this.#lastAppendAt = this.#deps.env.now();
    this.#appendsSince.push(this.#lastAppendAt);
  }

  #appendEnded(): void {
    this.#appendsSince.shift();
    if (this.#appendsSince.length === 0) this.#allAppended();
  }

  /** Resolves when no append is in flight. Only `stop` uses it. */
  #appended(): Promise<void> {
    if (this.#appendsSince.length === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#allAppended = resolve;
    });
  }

  #persisted({ seq, snapshot, thenSend }: Persist): void {
    this.#send(thenSend);
    if (snapshot === undefined) this.enqueue({ kind: "persisted", seq });
    else this.#replace();
  }

  #replace(): void {
    this.#end("replaced");
    this.#deps.onReplaced();
  }

  /** Entry 1 leaves the memory as soon as it is applied, and `#readLog` does not return it either. See FIRST_SENT. */
  #hideFirstEntry(): void {
    const { raft, machine } = this.#deps;
    const index = FIRST_SENT - 1;
    if (windowStart(raft) < index && machine.appliedIndex >= index) step(raft, { kind: "trim", index });
  }

  #readLog(request: LogRead): void {
    // Raft repeats a request that takes long. Reads run one after another, so a slow disk would fall ever further behind.
    const key = `${request.to}/${request.from}`;
    if (this.#logReads.has(key)) return;
    const isHidden = request.from < FIRST_SENT;
    const reading = (isHidden ? Promise.resolve(undefined) : this.#readEntries(request))
      .catch((error: unknown) => {
        if (!(error instanceof WalDamagedError)) throw error;
        // The store has these entries, so the follower can get a snapshot. The majority may need both members.
        for (const part of this.#applier.parts) part.logDamaged?.(error);
        return undefined;
      })
      .then((found) => {
        if (found === undefined) this.#deps.onEntriesGone();
        const result =
          found === undefined ? ({ kind: "compacted" } as const) : ({ kind: "entries", ...found } as const);
        this.enqueue({ kind: "logRead", to: request.to, result });
      })
      .catch((error: unknown) => this.#fail(error))
      .finally(() => this.#logReads.delete(key));
    this.#logReads.set(key, reading);
  }

  async #readEntries({ from, through, maxBytes }: LogRead) {
    const { wal } = this.#deps;
    const found = await wal.read(from, through, maxBytes);
    if (found === undefined) return undefined;
    const prevDigest = this.#lastRead?.next === from ? this.#lastRead.digest : await readDigest(wal, from - 1);
    this.#lastRead = { next: from + found.entries.length, digest: digestAfter(prevDigest, found.entries) };
    return { ...found, prevDigest };
  }

  /** Resolves when all changes that are staged now are committed to the store. Rejects if the disk failed. */
  async flushed(): Promise<void> {
    const { machine } = this.#deps;
    // No flush commits the rows of an unfinished entry. This waits for the turns of the apply, and causes none.
    for (
      const { appliedIndex } = machine;
      machine.isInEntry && machine.appliedIndex === appliedIndex && this.#hasTurns;
    ) {
      await new Promise((resolve) => this.#turned.push(resolve));
    }
    await this.#flusher.flushed();
    if (this.#state !== "running") throw errors.stopped;
  }

  /** Schedules a flush for changes that were staged outside apply, such as the deletes of a compaction. */
  staged(): void {
    this.#flusher.schedule();
  }
}
