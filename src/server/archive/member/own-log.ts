import type { Entry } from "../../../../raft/types.ts";
import { crc32c } from "../../../../storage/crc32c.ts";
import { WalDamagedError } from "../../../../storage/wal/wal.ts";
import { PATIENT } from "../../../api/call-limits.ts";
import type { TimelinePoint } from "../../datadir/timeline/descent.ts";
import { areOtherLogs, digestAt } from "../log-object.ts";
import type { ArchiveObject } from "../objects.ts";
import type { Context } from "./context.ts";
import type { Notes } from "./notes.ts";
import type { EntryId, Report } from "./report.ts";

/** Reading and encoding a block takes about a millisecond. */
const BLOCK_BYTES = 256 << 10;
const KNOWN_WRITERS = 16;

export type Ownership = "own" | "other" | "unknown";

/**
 * Reads the log of this member, and says whether an object has entries of that log. The timeline id cannot say it, because a clone
 * of the cluster has the same one, and so does a cluster that was rolled back to copies of its disks.
 */
export class OwnLog {
  readonly #context: Context;
  readonly #notes: Notes;
  // These two are not saved. A copy of the disk would inherit them, and take the later uploads of the original for its own.
  #writers: readonly string[] = [];
  readonly #shipped = new Map<string, number>();

  constructor(context: Context, notes: Notes) {
    this.#context = context;
    this.#notes = notes;
  }

  /** The processes of this cluster that have uploaded recently (`Seal.writer`). */
  get writers(): readonly string[] {
    return this.#writers;
  }

  /** Accepts what this member or a peer knows about the uploads of the cluster. */
  learn({ writers = [], entries = [], shipped }: Partial<Pick<Report, "writers" | "entries" | "shipped">>): void {
    const { appliedIndex } = this.#context.replicator.machine;
    this.#writers = [...new Set([...writers, ...this.#writers])].slice(0, KNOWN_WRITERS);
    // A copy of this disk could continue with other entries after the applied index.
    this.#notes.addEntries(entries.filter(({ index }) => index <= appliedIndex));
    if (shipped === undefined || this.#isShipped(shipped)) return;
    if (this.#shipped.size >= KNOWN_WRITERS) this.#shipped.clear();
    this.#shipped.set(shipped.history, shipped.index);
  }

  #isShipped({ history, index }: TimelinePoint): boolean {
    return index <= (this.#shipped.get(history) ?? 0);
  }

  /** Returns undefined if the log no longer has the first entry. */
  async read(from: number, through: number): Promise<readonly Entry[] | undefined> {
    const { signal, wal, replicator } = this.#context;
    signal.throwIfAborted();
    try {
      return (await wal.read(from, through, BLOCK_BYTES))?.entries;
    } catch (error) {
      if (!(error instanceof WalDamagedError)) throw error;
      replicator.logDamaged(error);
      return undefined;
    }
  }

  /** Returns `Point.fingerprint` and `Seal.digest` of an applied entry. */
  async identify(index: number): Promise<{ fingerprint: number; digest: number }> {
    let [entry] = (await this.read(index, index)) ?? [];
    const fingerprint = entry === undefined ? 0 : crc32c(entry.data, entry.term >>> 0) || 1;
    while (entry?.data.length === 0 && entry.index > 1)
      [entry] = (await this.read(entry.index - 1, entry.index - 1)) ?? [];
    return { fingerprint, digest: entry === undefined ? 0 : digestAt(entry) };
  }

  /** Called before an upload that ends with this entry. A long outage of the archive may cut the entry from the log. */
  async noteUpload(entry: EntryId): Promise<void> {
    this.learn({ writers: [this.#context.writer], entries: [entry] });
    await this.#notes.save();
  }

  /** Called when the archive is known to end at this point. */
  async noteEnd(shipped: TimelinePoint): Promise<void> {
    const { index } = shipped;
    this.learn({ shipped });
    if (index <= 0 || index > this.#context.replicator.machine.appliedIndex) return;
    const end = this.#noted(index) ?? { index, ...(await this.identify(index)) };
    if (end.fingerprint !== 0) this.#notes.setEnd(end);
  }

  #noted(index: number): EntryId | undefined {
    return this.#notes.entries.find((entry) => entry.index === index);
  }

  /** Compares the object's last entry with the log, or else with the notes. If both lack it, the object's writer may be known. */
  async ownership(timeline: string, { index, fingerprint, seal }: ArchiveObject): Promise<Ownership> {
    const { machine, reads } = this.#context.replicator;
    // Only committed entries are shipped, so this member has all of its cluster's after the barrier.
    if (index > machine.appliedIndex) await reads.barrier(PATIENT);
    if (index > machine.appliedIndex) return "other";
    const logged = await this.identify(index);
    const own = logged.fingerprint === 0 ? (this.#noted(index) ?? logged) : logged;
    if (areOtherLogs(own.fingerprint, fingerprint) || areOtherLogs(own.digest, seal?.digest)) return "other";
    if (own.fingerprint !== 0 && fingerprint !== 0) return "own";
    return this.#isShipped({ history: timeline, index }) || this.writers.includes(seal?.writer ?? "")
      ? "own"
      : "unknown";
  }
}
