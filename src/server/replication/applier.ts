import { type Raft, replicatedIndex, step } from "../../../raft/raft.ts";
import type { Entry } from "../../../raft/types.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { Env } from "../../platform/env.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import { SLICE_WORK, type Sliced, workIn } from "../../platform/scheduling/meter.ts";
import type { Config } from "../config/config.ts";
import type { Limits } from "../config/limits.ts";
import type { Applied, StateMachine } from "../state/machine.ts";
import type { Part } from "./part.ts";
import { Prefetcher } from "./prefetcher.ts";
import type { Proposals } from "./proposals.ts";
import { createWindow } from "./window.ts";

export interface ApplierDeps {
  readonly raft: Raft;
  readonly machine: StateMachine;
  readonly backend: Backend;
  readonly env: Env;
  readonly observer: Pick<Observer, "steps">;
  readonly proposals: Pick<
    Proposals,
    "waitingCount" | "isWaiting" | "appliedInPart" | "leaderEntryApplied" | "takeCaller"
  >;
  /** A membership change was applied. Called before the parts are notified of it. */
  readonly onMembersChanged: () => void;
  /** Applying the entry took `ms`. */
  readonly onEntryApplied?: (entry: Entry, outcome: Applied, ms: number) => void;
}

/** The caller of `applySome`. */
interface Driver {
  wake(): void;
  /** Called once per batch, after the parts and Raft were notified. */
  applied(index: number): void;
  failed(error: unknown): void;
}

/** Applies committed entries in their order, and reports each result to the parts and to the caller. */
export class Applier {
  readonly #deps: ApplierDeps;
  readonly #limits: Limits;
  readonly #driver: Driver;
  readonly #window: ReturnType<typeof createWindow>;
  readonly #prefetcher: Prefetcher;
  readonly #isWaiting: (requestId: bigint) => boolean;
  #parts: readonly Part[] = [];
  /** The parts that can pause the apply. */
  #holders: readonly Part[] = [];
  /** The parts that want to know of an entry before it is applied. */
  #forewarned: readonly Part[] = [];
  /** The parts that can need several slices for an applied entry. */
  #finishers: readonly Part[] = [];
  #entries: Entry[] = [];
  #next = 0;
  /** The time of the slices of the unfinished entry. */
  #entryMs = 0;
  /** Since when each turn has left committed entries unapplied (env.now()). */
  #behindSince: number | undefined;
  /** Start of the wait for the next commit (env.now()). Undefined if no proposal waits for one. */
  #uncommittedSince: number | undefined;

  constructor(deps: ApplierDeps, { windowEntries, limits }: Pick<Config, "windowEntries" | "limits">, driver: Driver) {
    this.#deps = deps;
    this.#limits = limits;
    this.#driver = driver;
    this.#isWaiting = (id) => deps.proposals.isWaiting(id);
    this.#window = createWindow(windowEntries, limits.windowBytes);
    this.#prefetcher = new Prefetcher({
      env: deps.env,
      backend: deps.backend,
      mvcc: deps.machine.mvcc,
      isWaiting: this.#isWaiting,
      wantsPrevious: () => this.#parts.some((part) => part.readsPrevious),
      onFetched: driver.wake,
      onFailed: driver.failed,
    });
  }

  get parts(): readonly Part[] {
    return this.#parts;
  }

  set parts(parts: readonly Part[]) {
    this.#parts = parts;
    this.#holders = parts.filter((part) => "holdsApply" in part);
    this.#forewarned = parts.filter((part) => "applying" in part);
    this.#finishers = parts.filter((part) => "unfinished" in part);
  }

  /** The start of the read of the disk for which the next entry waits. */
  get fetchingSince(): number | undefined {
    return this.#prefetcher.fetchingSince;
  }

  get hasEntries(): boolean {
    return this.#next < this.#entries.length || this.#unfinished !== undefined;
  }

  get #unfinished(): Sliced<void> | undefined {
    for (const { unfinished } of this.#finishers) if (unfinished !== undefined) return unfinished;
    return undefined;
  }

  /** Whether entries have come faster than they were applied, for longer than `applyLagMs`. */
  get isLagging(): boolean {
    if (this.#behindSince === undefined || !this.#mayApply()) return false;
    return this.#deps.env.now() - this.#behindSince > this.#limits.applyLagMs;
  }

  proposed(): void {
    this.#uncommittedSince ??= this.#deps.env.now();
  }

  add(committed: readonly Entry[]): void {
    for (const entry of committed) this.#entries.push(entry);
  }

  /**
   * Applies entries for its share of the turn, a large one in slices. If too many changes are staged, it stops, and the end of the flush schedules the next
   * turn, as does that of a prefetch. If a part holds the apply, the next tick tries again.
   */
  applySome(): void {
    const { machine, raft, env, observer, proposals, onEntryApplied } = this.#deps;
    const { applySliceWork } = this.#limits;
    const lane = env.scheduler.lanes.apply;
    const startedAt = env.now();
    if (this.#uncommittedSince !== undefined) observer.steps.add("commit", this.#uncommittedSince, startedAt);
    let now = startedAt;
    let applied = 0;
    do {
      const before = now;
      const unfinished = this.#unfinished;
      if (unfinished !== undefined) {
        unfinished.next();
        now = env.now();
        // The clock misses that the queued responses are encoded and sent later in this turn.
        lane.charge(Math.max(SLICE_WORK, workIn(now - before)));
        continue;
      }
      if (!this.hasEntries || !this.#mayApply() || !this.#prefetcher.isReady(this.#entries, this.#next)) break;
      const entry = this.#entries[this.#next] as Entry;
      if (!machine.isInEntry) for (const part of this.#forewarned) part.applying?.(entry);
      const outcome = machine.apply(entry, this.#isWaiting, applySliceWork);
      if (outcome.result === undefined) {
        proposals.appliedInPart(outcome.requestId);
        for (const part of this.#parts) part.appliedInPart?.(outcome.events, entry);
      } else {
        this.#next++;
        applied = entry.index;
        this.#window.applied(entry.index, entry.data.length);
        if (outcome.confChange !== undefined) step(raft, { kind: "confChange", change: outcome.confChange });
        this.#report(outcome, entry);
      }
      now = env.now();
      lane.charge(workIn(now - before));
      this.#entryMs += now - before;
      if (outcome.result !== undefined) {
        onEntryApplied?.(entry, outcome, this.#entryMs);
        this.#entryMs = 0;
      }
    } while (lane.hasRoom);
    observer.steps.add("apply", startedAt, now);
    this.#uncommittedSince = proposals.waitingCount > 0 ? now : undefined;
    if (applied > 0) {
      step(raft, { kind: "applied", index: applied });
      const trim = this.#window.trimTo(replicatedIndex(raft));
      if (trim !== undefined) step(raft, { kind: "trim", index: trim });
      this.#driver.applied(applied);
    }
    // A member that catches up may have entries left after each turn, for gigabytes of its log.
    if (this.#next > 0) this.#entries = this.#entries.slice(this.#next);
    this.#next = 0;
    if (!this.hasEntries) {
      this.#behindSince = undefined;
    } else if (this.#unfinished !== undefined || this.#mayApply()) {
      this.#behindSince ??= startedAt;
      this.wakeUnlessFetching();
    }
  }

  wakeUnlessFetching(): void {
    if (this.fetchingSince === undefined) this.#driver.wake();
  }

  #mayApply(): boolean {
    return this.#deps.backend.stagedBytes < this.#limits.stagedBytes && !this.#holders.some(holdsApply);
  }

  /** The caller comes last, so that it finds all effects of its request. */
  #report(outcome: Applied, entry: Entry): void {
    const { proposals, onMembersChanged } = this.#deps;
    if (outcome.leaderEntry) proposals.leaderEntryApplied(entry.term);
    if (outcome.confChange !== undefined) onMembersChanged();
    for (const part of this.#parts) part.applied?.(outcome, entry);
    proposals.takeCaller(outcome.requestId)?.succeed(outcome);
  }
}

function holdsApply(part: Part): boolean {
  return part.holdsApply === true;
}
