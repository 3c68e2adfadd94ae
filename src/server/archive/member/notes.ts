/**
 * What a member must still know about its archive after a restart, even if the archive is away or full. It is kept in one small file
 * in the data directory. All of it stays true for a copy of the disk. Its loss causes no deletion, except that a leader
 * that has forgotten a failed replay trusts checksums again.
 */
import * as v from "valibot";
import { closing } from "../../../../storage/disk/files.ts";
import { messageOf } from "../../../../storage/is-error.ts";
import { hexId } from "../../../api/ids.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { count, listOf, objectOf, parseAs, type Schema } from "../../../platform/schemas.ts";
import { memberDirOf, replaceFile } from "../../datadir/files/state-files.ts";
import type { Context } from "./context.ts";
import { MAX_UNCONFIRMED_UPLOADS } from "./decisions/next-step.ts";
import { type EntryId, entryIdSchema, type FailedReplay, failedReplaySchema } from "./report.ts";

const FILE = "archive-notes";
/** 0.4.0 has noted a single entry in this file. */
const FILE_OF_ONE_ENTRY = "archive-end";
const MAX_FILE_BYTES = 16 << 10;
/** Of a longer list of entries, this many stay at each end: the confirmed end of the archive, and the latest uploads. */
const KEPT_ENTRIES = 2 * MAX_UNCONFIRMED_UPLOADS;
/** A crash loses the running time since the last save. So the file is saved a hundred times per retention, within these limits. */
const SAVES_PER_RETENTION = 100;
const MIN_SAVE_MS = 1_000;
const MAX_SAVE_MS = 600_000;

interface Saved {
  readonly entries: readonly EntryId[];
  readonly retentions: readonly { readonly member: string; readonly ms: number }[];
  /** The age in the newest seal, and how long this member has run since. A quiet cluster writes no seal that would record that. */
  readonly sealedAgeMs: number;
  readonly runSinceMs: number;
  readonly failedReplay?: FailedReplay | undefined;
}

const savedSchema = objectOf<Saved>({
  entries: listOf(entryIdSchema),
  retentions: listOf(objectOf<Saved["retentions"][number]>({ member: v.string(), ms: count })),
  sealedAgeMs: count,
  runSinceMs: count,
  failedReplay: v.optional(failedReplaySchema),
});

export class Notes {
  readonly #context: Context;
  readonly #log: QuietLog;
  readonly #retentions = new Map<string, number>();
  #entries: readonly EntryId[] = [];
  /** The archive is known to reach this index, so earlier entries are of no use. */
  #endIndex = 0;
  #failedReplay: FailedReplay | undefined;
  #isOpen = false;
  #saveAt = 0;
  /** Writes use one temporary file, so each waits for the one before it. */
  #writes = Promise.resolve();

  constructor(context: Context) {
    this.#context = context;
    this.#log = new QuietLog(context.replicator.env, context.replicator.log);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The entries of this cluster's log with which the archive may end, in the order of their indexes. */
  get entries(): readonly EntryId[] {
    return this.#entries;
  }

  async open(): Promise<void> {
    const { replicator, signal, state } = this.#context;
    const saved = await this.#read(FILE, savedSchema);
    const single = await this.#read(FILE_OF_ONE_ENTRY, entryIdSchema);
    this.addEntries([...(saved?.entries ?? []), ...(single ? [single] : [])]);
    for (const { member, ms } of saved?.retentions ?? []) {
      // A peer may have told a newer value since the start.
      if (!this.#retentions.has(member)) this.#retentions.set(member, ms);
    }
    if (saved) state.sealedAge = { ms: saved.sealedAgeMs, learnedAt: replicator.env.now() - saved.runSinceMs };
    this.#failedReplay = saved?.failedReplay;
    this.#isOpen = !signal.aborted;
  }

  addEntries(entries: readonly EntryId[]): void {
    const byIndex = new Map(this.#entries.map((entry) => [entry.index, entry]));
    for (const { index, fingerprint, digest } of entries) {
      const isUseful = index >= this.#endIndex && fingerprint !== 0;
      if (isUseful && !byIndex.has(index)) byIndex.set(index, { index, fingerprint, digest });
    }
    const kept = [...byIndex.values()]
      .sort((a, b) => a.index - b.index)
      .filter((_, at) => at < KEPT_ENTRIES || at >= byIndex.size - KEPT_ENTRIES);
    if (kept.some((entry) => !this.#entries.includes(entry))) this.#saveSoon();
    this.#entries = kept;
  }

  /** The archive is known to reach this entry. */
  setEnd(end: EntryId): void {
    this.#endIndex = end.index;
    this.#entries = this.#entries.filter(({ index }) => index >= end.index);
    this.addEntries([end]);
  }

  /** Returns the last --archive-retention that the peer has told. */
  retentionOf(peer: bigint): number | undefined {
    return this.#retentions.get(hexId(peer));
  }

  setRetention(peer: bigint, ms: number): void {
    if (ms !== this.retentionOf(peer)) this.#saveSoon();
    this.#retentions.set(hexId(peer), ms);
  }

  get failedReplay(): FailedReplay | undefined {
    return this.#failedReplay;
  }

  setFailedReplay(failed: FailedReplay | undefined): void {
    if (failed?.newestBase !== this.#failedReplay?.newestBase) this.#saveSoon();
    this.#failedReplay = failed;
  }

  /** Called once per heartbeat interval. */
  tick(): void {
    if (this.#context.replicator.env.now() >= this.#saveAt) void this.save();
  }

  /** Never rejects: a member whose own disk fails must still upload its log. */
  save(): Promise<void> {
    if (!this.#isOpen) return this.#writes;
    // The write sets the next time when it begins, so ticks do not pile up writes behind a slow disk.
    this.#saveAt = Number.POSITIVE_INFINITY;
    this.#writes = this.#writes
      .then(() => this.#write())
      .catch((error: unknown) => this.#log.warn({ error: messageOf(error) }, "could not note the end of the archive"));
    return this.#writes;
  }

  close(): Promise<void> {
    const saved = this.save();
    this.#isOpen = false;
    return saved;
  }

  #saveSoon(): void {
    const isWriteWaiting = this.#saveAt === Number.POSITIVE_INFINITY;
    if (!isWriteWaiting) this.#saveAt = 0;
  }

  async #write(): Promise<void> {
    const { disk, replicator, settings, state } = this.#context;
    const now = replicator.env.now();
    this.#saveAt = now + Math.max(MIN_SAVE_MS, Math.min(MAX_SAVE_MS, settings.retentionMs / SAVES_PER_RETENTION));
    const saved: Saved = {
      entries: this.#entries,
      retentions: replicator.machine.cluster.members().flatMap(({ id }) => {
        const ms = this.retentionOf(id);
        return ms === undefined ? [] : { member: hexId(id), ms };
      }),
      sealedAgeMs: state.sealedAge.ms,
      runSinceMs: Math.floor(now - state.sealedAge.learnedAt),
      failedReplay: this.#failedReplay,
    };
    await replaceFile(disk, `${memberDirOf(replicator.config)}/${FILE}`, Buffer.from(JSON.stringify(saved)));
  }

  /** Returns undefined if the file is missing or unusable. */
  async #read<T>(name: string, schema: Schema<T>): Promise<T | undefined> {
    const { disk, replicator } = this.#context;
    const path = `${memberDirOf(replicator.config)}/${name}`;
    try {
      const file = await disk.open(path);
      if (file === undefined) return undefined;
      const bytes = Buffer.alloc(MAX_FILE_BYTES, " ");
      await closing(file, () => file.read(bytes, 0));
      const content = parseAs(schema, bytes);
      if (content === undefined) throw new Error("the file is damaged");
      return content;
    } catch (error) {
      replicator.log.warn({ path, error: messageOf(error) }, "could not read the notes about the archive");
      return undefined;
    }
  }
}
