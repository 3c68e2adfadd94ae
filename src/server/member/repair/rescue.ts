import { entriesAfter, isInstalling } from "../../../../raft/log.ts";
import type { Wal } from "../../../../storage/wal/wal.ts";
import { SUPERSEDED } from "../../../api/data-lost.ts";
import { hexId } from "../../../api/ids.ts";
import { type Split, SUPERSEDED_ROW, type SupersededNote } from "../../datadir/timeline/split.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { DatabaseFile, Databases } from "../../replication/snapshots/databases.ts";
import { endOfLog, pointOf } from "../timeline/report.ts";

export interface RescueDeps {
  readonly wal: Wal;
  readonly databases: Databases;
  /** Returns undefined unless the member is retiring or has retired. The promise has the split, if that is known. */
  readonly retirement?: (() => Promise<Split | undefined> | undefined) | undefined;
}

/**
 * Completes the snapshots of a superseded member. The end of its log may have acknowledged writes of whose commit it has never
 * learned, and no leader will tell it now. So it applies the whole log before its first snapshot.
 *
 * The result stays in memory, because a member that has withdrawn flushes nothing. It must stay there: if the operator gives up the
 * promoted cluster, a leader of the former one may replace these entries.
 */
export class Rescue {
  readonly #replicator: Replicator;
  readonly #deps: RescueDeps;
  #completing: Promise<void> | undefined;

  constructor(replicator: Replicator, deps: RescueDeps) {
    this.#replicator = replicator;
    this.#deps = deps;
  }

  async openDatabase(signal: AbortSignal, isForRebuild = false): Promise<DatabaseFile> {
    const retirement = this.#deps.retirement?.();
    if (retirement !== undefined) {
      // The store of another member must have only committed entries.
      if (isForRebuild) throw SUPERSEDED;
      this.#completing ??= retirement.then((split) => this.#complete(split));
      await this.#completing;
    }
    return await this.#deps.databases.open(signal, isForRebuild);
  }

  async #complete(split: Split | undefined): Promise<void> {
    const { backend, clusterId, machine, scope } = this.#replicator;
    await this.#applyRestOfLog();
    let note: SupersededNote = { clusterId: hexId(clusterId) };
    if (split !== undefined && (split.isGivenUp || (await this.#leadsTo(split)))) {
      const { revision, isEnabled } = machine.auth;
      const differs = revision !== split.authRevision || isEnabled !== split.isAuthEnabled;
      note = { ...note, split, hasAuthChanges: differs && machine.appliedIndex > split.index };
    }
    scope.signal.throwIfAborted();
    backend.put("meta", SUPERSEDED_ROW, Buffer.from(JSON.stringify(note)));
  }

  async #applyRestOfLog(): Promise<void> {
    const { config, env, machine, raft, scope } = this.#replicator;
    scope.signal.throwIfAborted();
    // Such a log continues a state that this member has not opened.
    if (isInstalling(raft.log)) return;
    for (const entry of entriesAfter(raft.log, machine.appliedIndex)) {
      while (machine.appliedIndex < entry.index) {
        machine.apply(entry, () => false, config.limits.applySliceWork);
        await env.scheduler.lanes.apply.next();
        scope.signal.throwIfAborted();
      }
    }
  }

  /** The promoted replica may have had entries that a later leader of this member has replaced. The real split is then earlier. */
  async #leadsTo({ index, term }: Split): Promise<boolean> {
    if (endOfLog(this.#replicator).term <= term) return true;
    return (await pointOf(this.#replicator, this.#deps.wal, index))?.term === term;
  }
}
