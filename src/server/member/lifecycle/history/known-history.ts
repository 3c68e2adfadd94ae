import type { DataDirs } from "../../../datadir/files/state-files.ts";
import type { History, HistoryRecord } from "../../../datadir/history/history-file.ts";
import { type HistoryDeps, writeOwnHistory } from "../../../datadir/history/own-history.ts";
import { NEW, UNNAMED } from "../../../peer/history-claim.ts";
import type { PeerHistory } from "../../../peer/transport.ts";

/** What this member knows about its history. The claim only moves forward: from NEW over UNNAMED to an id, which is final. */
export class KnownHistory implements PeerHistory {
  onClaim: (peer: bigint, claim: string | undefined) => void = () => undefined;
  readonly #deps: HistoryDeps;
  readonly #dirs: DataDirs;
  #record: HistoryRecord;
  #onDisk: HistoryRecord;
  #saving = Promise.resolve(true);

  constructor(deps: HistoryDeps, dirs: DataDirs, record: HistoryRecord) {
    this.#deps = deps;
    this.#dirs = dirs;
    this.#record = record;
    this.#onDisk = record;
  }

  get history(): History | undefined {
    return this.#record.history;
  }

  get candidate(): History | undefined {
    return this.#record.candidate;
  }

  get claim(): string {
    return this.history?.id ?? (this.candidate === undefined ? UNNAMED : NEW);
  }

  /** Undefined is the history of a cluster that has no id yet. Has no effect on a member that has an id. */
  accept(history: History | undefined): void {
    if (this.history !== undefined || (history === undefined && this.candidate === undefined)) return;
    this.#record = { history };
    if (history !== undefined) {
      this.#deps.log.info({ "history-id": history.id, origin: history.origin }, "learned the history id");
    }
    void this.save();
  }

  /** Resolves with whether the claim is on disk. A failure is not fatal, because the next start learns the history again. */
  save(): Promise<boolean> {
    this.#saving = this.#saving.then(async () => {
      const record = this.#record;
      try {
        if (record !== this.#onDisk) await writeOwnHistory(this.#deps.disk, this.#dirs, record);
        this.#onDisk = record;
      } catch (error) {
        this.#deps.log.warn({ error: String(error) }, "could not write the history file");
      }
      return record === this.#onDisk;
    });
    return this.#saving;
  }
}
