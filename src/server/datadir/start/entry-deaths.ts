/**
 * Finds a log entry that ends the member at each start.
 *
 * A process that runs out of memory cannot say what it was doing. But an entry that has ended it is in its log at the next
 * start. So only before it applies one of those entries, the member writes the index to `member/applying`, and clears it
 * afterwards. If a start finds an index there, the last process has died in that entry. An exception is noted for any entry.
 *
 * The file only has to outlive the process, so it is never synced. It is removed when those entries are applied.
 */
import { closeSync, constants, openSync, readFileSync, rmSync, statSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isInMemory } from "../../../../raft/entry-list.ts";
import type { Entry } from "../../../../raft/types.ts";
import { DiskError } from "../../../../storage/disk/node-disk.ts";
import { BackendError } from "../../../../storage/store/errors.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { microtask } from "../../../platform/microtask.ts";
import type { Config } from "../../config/config.ts";
import { UnknownCommandError } from "../../state/unknown-command.ts";
import { isDamage } from "../files/damaged-data.ts";
import { MARKS } from "../files/markers.ts";
import { memberDirOf } from "../files/state-files.ts";
import { reportDeaths } from "./entry-report.ts";
import type { MemberData } from "./member-data.ts";

/**
 * The numbers in the file: the entry that is being applied or 0, the entry of the last death, the deaths in it, and 1 if the writer
 * reads a long log in parts.
 */
const [CURRENT, SUSPECT, DEATHS, READS_IN_PARTS, NUMBERS] = [0, 1, 2, 3, 4];
/** Log lines are written asynchronously, and the entry may end the process before that. */
const REPORT_MS = 200;

/** A part of the replica. It must be the last one, because the others also work on the entry. */
export class EntryDeaths {
  readonly #path: string;
  readonly #log: Logger;
  readonly #note = new Float64Array(NUMBERS);
  /** The last index of the log at the start. 0 when it has been applied. */
  #notedUntil = 0;
  #current = 0;
  #fd: number | undefined;
  #isClearing = false;
  #hasEnded = false;

  /** Logs the entry in which earlier processes have died. Never rejects because of the file. */
  static async open(config: Config, data: MemberData, log: Logger): Promise<EntryDeaths> {
    const self = new EntryDeaths(`${memberDirOf(config)}/${MARKS.applying}`, log);
    const found = self.#attempt(() => statSync(self.#path, { throwIfNoEntry: false }) && readFileSync(self.#path));
    const { entries, applied, before } = data.restored;
    const lastIndex = entries.at(-1)?.index ?? 0;
    if (lastIndex > applied) self.#notedUntil = lastIndex;
    if (found === undefined) return self;
    const numbers = new Float64Array(NUMBERS);
    found.copy(new Uint8Array(numbers.buffer));
    const [current = 0, suspect = 0, earlier = 0, readsInParts = 0] = numbers;
    const index = current || suspect;
    const entry = Number.isInteger(index) && index > applied ? entries.at(index - before.index - 1) : undefined;
    // Releases up to 0.4.0 have loaded a long log at once. They could then run out of memory in any entry.
    if (entry === undefined || (readsInParts === 0 && !isInMemory(entries))) {
      self.#remove();
      return self;
    }
    const deaths = (entry.index === suspect ? earlier : 0) + (current === 0 ? 0 : 1);
    self.#note[SUSPECT] = entry.index;
    self.#note[DEATHS] = deaths;
    self.#write();
    self.#close();
    reportDeaths(config, entry, deaths, log);
    await sleep(REPORT_MS);
    return self;
  }

  private constructor(path: string, log: Logger) {
    this.#path = path;
    this.#log = log;
  }

  applying({ index }: Entry): void {
    this.#current = index;
    if (index <= this.#notedUntil) this.#write();
  }

  applied({ index }: { readonly index: number }): void {
    this.#current = 0;
    if (index > this.#notedUntil) return;
    if (index === this.#note[SUSPECT]) {
      this.#note.fill(0);
      this.#log.info({ "entry-index": index }, "applied the log entry after all; nothing needs to be repaired");
    }
    if (index === this.#notedUntil) {
      this.#notedUntil = 0;
      this.#remove();
    } else if (!this.#isClearing) {
      // Most entries are followed by another one at once, which replaces the index.
      this.#isClearing = true;
      microtask(() => {
        this.#isClearing = false;
        if (this.#notedUntil > 0) this.#write();
      });
    }
  }

  /** The member ends with this error. Faults of the disk and unknown commands have remedies that lose nothing. */
  failed(error: unknown): void {
    const hasOtherCause = [DiskError, BackendError, UnknownCommandError].some((kind) => error instanceof kind);
    this.#end(hasOtherCause || isDamage(error) ? 0 : this.#current);
  }

  stop(): void {
    this.#end(0);
  }

  #end(diedIn: number): void {
    this.#current = diedIn;
    if (diedIn !== this.#note[CURRENT]) this.#write();
    this.#hasEnded = true;
    this.#close();
  }

  #write(): void {
    if (this.#hasEnded) return;
    this.#note[CURRENT] = this.#current;
    this.#note[READS_IN_PARTS] = 1;
    this.#attempt(() => {
      this.#fd ??= openSync(this.#path, constants.O_WRONLY | constants.O_CREAT, 0o600);
      writeSync(this.#fd, this.#note, 0, this.#note.byteLength, 0);
    });
  }

  #remove(): void {
    if (this.#hasEnded) return;
    this.#note.fill(0);
    this.#close();
    this.#attempt(() => rmSync(this.#path, { force: true }));
  }

  #close(): void {
    this.#attempt(() => this.#fd !== undefined && closeSync(this.#fd));
    this.#fd = undefined;
  }

  /** The member does not need the file, and must also start on a full disk. */
  #attempt<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      this.#hasEnded = true;
      this.#log.warn({ path: this.#path, error: String(error) }, "cannot note which log entry is being applied");
      return undefined;
    }
  }
}
