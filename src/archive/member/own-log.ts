import type { Entry } from "../../../raft/types.ts";
import { crc32c } from "../../../storage/crc32c.ts";
import { closing } from "../../../storage/disk/files.ts";
import { WalDamagedError } from "../../../storage/wal/wal.ts";
import { PATIENT } from "../../api/call-limits.ts";
import { memberDirOf, replaceFile } from "../../datadir/files/state-files.ts";
import type { HistoryPoint } from "../../datadir/history/descent.ts";
import { count, parseAs, shape } from "../../platform/json-shape.ts";
import { areOtherLogs, digestAt } from "../log-object.ts";
import type { ArchiveObject } from "../objects.ts";
import type { Context } from "./context.ts";
import type { Report } from "./report.ts";

/** Reading and encoding a block takes about a millisecond. */
const BLOCK_BYTES = 256 << 10;
const KNOWN_WRITERS = 16;
const NOTE_BYTES = 128;

type Note = Readonly<Record<"index" | "fingerprint" | "digest", number>>;
const isNote = shape<Note>({ index: count, fingerprint: count, digest: count });

export type Ownership = "own" | "other" | "unknown";

/**
 * Reads the log of this member, and says whether an object has entries of that log. The history id cannot say it, because a clone
 * of the cluster has the same one, and so does a cluster that was set back to copies of its disks.
 */
export class OwnLog {
  /** What running members know beyond their logs. It is not stored, because a copy of the disk must not inherit it. */
  writers: readonly string[] = [];
  readonly #shipped = new Map<string, number>();
  readonly #context: Context;
  /** Resolves when `remember` has ended. */
  saved = Promise.resolve();
  #notedIndex = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  learn({ writers = [], shipped }: Partial<Pick<Report, "writers" | "shipped">>): void {
    this.writers = [...new Set([...writers, ...this.writers])].slice(0, KNOWN_WRITERS);
    if (shipped === undefined || this.#isShipped(shipped)) return;
    if (this.#shipped.size >= KNOWN_WRITERS) this.#shipped.clear();
    this.#shipped.set(shipped.history, shipped.index);
  }

  #isShipped({ history, index }: HistoryPoint): boolean {
    return index <= (this.#shipped.get(history) ?? 0);
  }

  /** Returns undefined if the log no longer has the first entry. */
  async read(from: number, through: number): Promise<readonly Entry[] | undefined> {
    const { signal, wal, replica } = this.#context;
    signal.throwIfAborted();
    try {
      return (await wal.read(from, through, BLOCK_BYTES))?.entries;
    } catch (error) {
      if (!(error instanceof WalDamagedError)) throw error;
      replica.logDamaged(error);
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

  /** Stores what identifies an entry, before a long outage of the archive cuts it from the log. */
  remember(index: number): void {
    if (index === this.#notedIndex || index > this.#context.replica.machine.appliedIndex) return;
    this.#notedIndex = index;
    const { disk, replica, signal } = this.#context;
    const write = async (): Promise<void> => {
      const note = { index, ...(await this.identify(index)) };
      if (note.fingerprint !== 0) await replaceFile(disk, this.#notePath, Buffer.from(JSON.stringify(note)));
    };
    this.saved = this.saved.then(write).catch((error: unknown) => {
      if (!signal.aborted) replica.log.warn({ error: String(error) }, "could not note the end of the archive");
    });
  }

  get #notePath(): string {
    return `${memberDirOf(this.#context.replica.config)}/archive-end`;
  }

  async #remembered(index: number): Promise<Note | undefined> {
    const file = await this.#context.disk.open(this.#notePath);
    const bytes = Buffer.alloc(NOTE_BYTES, " ");
    if (file !== undefined) await closing(file, () => file.read(bytes, 0));
    const note = parseAs(isNote, bytes);
    return note?.index === index ? note : undefined;
  }

  async ownership(history: string, { index, fingerprint, seal }: ArchiveObject): Promise<Ownership> {
    const { machine, reads } = this.#context.replica;
    // Only committed entries are shipped, so this member has all of its cluster's after the barrier.
    if (index > machine.appliedIndex) await reads.barrier(PATIENT);
    if (index > machine.appliedIndex) return "other";
    const logged = await this.identify(index);
    const own = logged.fingerprint === 0 ? ((await this.#remembered(index)) ?? logged) : logged;
    if (areOtherLogs(own.fingerprint, fingerprint) || areOtherLogs(own.digest, seal?.digest)) return "other";
    if (own.fingerprint !== 0 && fingerprint !== 0) return "own";
    return this.#isShipped({ history, index }) || this.writers.includes(seal?.writer ?? "") ? "own" : "unknown";
  }
}
