import { majority } from "../../../../raft/quorum.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { type Wal, WalDamagedError } from "../../../../storage/wal/wal.ts";
import { scrubWal } from "../../../../storage/wal/wal-scrub.ts";
import { markDamagedLog } from "../../datadir/files/markers.ts";
import { type FetchRows, fetchLostRows } from "../../recovery/heal/lost-rows.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";

/** The first pass comes soon, because it also writes the index files that a store of an earlier version lacks. */
const FIRST_PASS_MS = 10_000;
/** A repair that fails is repeated after twice the time, up to this many election timeouts. */
const MOST_PATIENCE = 60;

export interface ScrubberDeps {
  readonly disk: Disk;
  readonly wal: Wal;
  readonly fetchRows: FetchRows;
  /** The log is damaged, and the cluster can do without this member for a repair. */
  readonly onDamagedLog?: ((error: WalDamagedError) => void) | undefined;
}

/**
 * Slowly reads the store and the log of a running member from the disk, so that damage is found while other members have intact
 * copies. Repairs the damaged blocks of the store, also those that a hash, a backup or a snapshot has found.
 */
export class Scrubber implements Part {
  readonly #replicator: Replicator;
  readonly #deps: ScrubberDeps;
  readonly #scope: Scope;
  #scrubbing: Promise<void> | undefined;
  #repairing: Promise<void> | undefined;
  #logDamage: WalDamagedError | undefined;

  constructor(replicator: Replicator, deps: ScrubberDeps) {
    this.#replicator = replicator;
    this.#deps = deps;
    this.#scope = replicator.scope.child();
  }

  start(): void {
    const { config, backend, withdrawn } = this.#replicator;
    withdrawn.addEventListener("abort", () => this.#scope.end());
    backend.integrity.onDamage = () => this.#startRepair();
    if (this.#countDamage() > 0) this.#startRepair();
    if (config.scrubIntervalMs > 0) this.#scrubbing = this.#scrubForever();
  }

  logDamaged(error: WalDamagedError): void {
    this.#logDamage = error;
    this.#startRepair();
  }

  /** Does not wait for a repair, which may wait for a peer. The store waits for a rewrite when it is closed. */
  async stop(): Promise<void> {
    await this.#scrubbing;
  }

  /** Returns false if the member stops. */
  async #pause(ms: number): Promise<boolean> {
    await this.#scope.sleep(ms);
    return !this.#scope.hasEnded;
  }

  #countDamage(): number {
    const { observer, backend } = this.#replicator;
    observer.damagedBlocks = backend.integrity.damage.length + Number(this.#logDamage !== undefined);
    return observer.damagedBlocks;
  }

  async #scrubForever(): Promise<void> {
    const { config } = this.#replicator;
    for (let ms = Math.min(FIRST_PASS_MS, config.scrubIntervalMs); await this.#pause(ms); ms = config.scrubIntervalMs) {
      await this.#scrub().catch(this.#warn);
    }
  }

  readonly #warn = (error: unknown): void =>
    this.#replicator.log.warn({ error: String(error) }, "could not scrub a file");

  async #scrub(): Promise<void> {
    const { config, backend, observer } = this.#replicator;
    const total = backend.inUseBytes + this.#deps.wal.segmentCount * config.walSegmentBytes;
    const msPerByte = Math.min(1_000 / config.limits.scrubBytesPerSecond, config.limits.longestScrubMs / total);
    let done = 0;
    for (const steps of [backend.integrity.scrub(this.#warn), this.#scrubLog()]) {
      for await (const bytes of steps) {
        done += bytes;
        observer.scrubProgress = Math.min(done / total, 0.99);
        if (!(await this.#pause(bytes * msPerByte))) return;
      }
    }
    observer.scrubProgress = 1;
    observer.scrubPasses++;
  }

  async *#scrubLog(): AsyncGenerator<number, void, undefined> {
    try {
      yield* scrubWal(this.#deps.disk, this.#deps.wal);
      // A damaged file may have been deleted with the old entries.
      this.#logDamage = undefined;
    } catch (error) {
      if (!(error instanceof WalDamagedError)) throw error;
      const { term, vote } = this.#replicator.raft;
      await markDamagedLog(this.#deps.disk, this.#replicator.config, {
        term,
        vote,
        lastIndex: this.#deps.wal.lastIndex,
      });
      this.logDamaged(error);
    }
    this.#countDamage();
  }

  #startRepair(): void {
    this.#repairing ??= this.#repairUntilDone();
  }

  async #repairUntilDone(): Promise<void> {
    const { config, log, backend } = this.#replicator;
    for (let patience = 0; await this.#pause(patience * config.electionMs); ) {
      const blocks = this.#countDamage();
      if (blocks === 0) break;
      const damage = backend.integrity.damage[0] ?? this.#logDamage?.message;
      if (patience === 0) log.warn({ blocks, damage }, "found damaged data");
      const reason = await this.#repair().catch(String);
      if (this.#scope.hasEnded) break;
      if (this.#countDamage() === 0) {
        log.warn({ blocks, advice: "check the disk" }, "repaired damaged data");
        break;
      }
      const advice =
        "start all other members. If that does not help, stop this one, and run quorate heal with its flags";
      log.error({ blocks, damage, reason, advice }, "cannot repair damaged data yet");
      patience = Math.min(2 * patience + 1, MOST_PATIENCE);
    }
    this.#repairing = undefined;
  }

  /** Returns the reason for the damage that remains. */
  async #repair(): Promise<string> {
    const replicator = this.#replicator;
    const { integrity } = replicator.backend;
    const reason = await fetchLostRows(integrity, this.#deps.fetchRows);
    if (!this.#scope.hasEnded && integrity.damage.length > 0) {
      await replicator.backend.defragment({ minShare: Number.POSITIVE_INFINITY, flushed: () => replicator.flushed() });
    }
    if (this.#logDamage === undefined) return reason;
    if (!this.#scope.hasEnded && this.#isDispensable()) this.#deps.onDamagedLog?.(this.#logDamage);
    return "the repair of a log needs a restart, which --heal does if a majority runs without this member";
  }

  #isDispensable(): boolean {
    const { machine, transport, memberId } = this.#replicator;
    const { voters } = machine.confState;
    const others = voters.filter((id) => id !== memberId && transport.activeSince(id) !== undefined);
    return others.length >= majority(voters.length);
  }
}
