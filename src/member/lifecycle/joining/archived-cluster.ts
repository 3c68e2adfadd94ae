/** Keeps empty founders from starting an empty cluster while their archive has the data, and restores that. */
import { messageOf } from "../../../../storage/is-error.ts";
import type { Archive } from "../../../archive/archive.ts";
import { hasObjects, NEWEST } from "../../../archive/catalog.ts";
import { restoreArchive } from "../../../archive/restore.ts";
import { abortable } from "../../../client/abortable.ts";
import { asFounder } from "../../../datadir/founding.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import type { LoopDeps } from "../host.ts";
import type { ArchiveFinding } from "./messages.ts";

/** Each failed restore doubles the pause before the next, because it may have downloaded much. */
const LONGEST_PAUSE_MS = 300_000;

export class ArchivedCluster {
  /** Only a finding from before the last survey counts. A later one may show the cluster that the others have just founded. */
  finding: ArchiveFinding = "unknown";
  readonly #deps: LoopDeps & { readonly archive: Archive };
  #failure = { reason: "", pauseMs: 0, until: 0 };

  constructor(deps: LoopDeps, archive: Archive) {
    this.#deps = { ...deps, archive };
  }

  /** Returns the reason if the archive cannot be read. */
  async look(): Promise<string | undefined> {
    try {
      this.finding = (await abortable(hasObjects(this.#deps.archive), this.#deps.stopSignal)) ? "used" : "empty";
      return undefined;
    } catch (error) {
      this.finding = "unknown";
      return `all founders are empty, but the archive ${this.#deps.archive.url} may have data, and cannot be read: ${messageOf(error)}`;
    }
  }

  /** Creates the data of this member. Returns the reason if that has failed, or if `confirm` has rejected at its end. */
  async restore(confirm: () => Promise<void>): Promise<string | undefined> {
    const { env, log, archive, stopSignal: signal, setState } = this.#deps;
    if (env.now() < this.#failure.until) return this.#failure.reason;
    const { name, advertisePeerUrls: urls } = asFounder(this.#deps.config);
    const config = { ...asFounder(this.#deps.config), initialCluster: [{ name, urls }] };
    const report = (line: string): void => {
      setState("restoring", line.trim());
      log.info({ archive: archive.url, progress: line.trim() }, "restoring the archive");
    };
    report("all founders are empty");
    try {
      const progress = createProgress(report, env.now);
      const deps = { ...this.#deps, config, signal, confirm, progress, wallClock: env.wallClock };
      const { revision, keys, alarms } = await restoreArchive({ moment: NEWEST }, { ...deps, mayHaveOtherFiles: true });
      log.warn(
        { archive: archive.url, revision, keys, alarms },
        "restored the archive; the other members join this one",
      );
      return undefined;
    } catch (error) {
      const pauseMs = Math.min(LONGEST_PAUSE_MS, 2 * this.#failure.pauseMs || config.electionMs);
      const reason = `the archive cannot be restored without \`quorate restore\`, or not yet: ${messageOf(error)}`;
      this.#failure = { reason, pauseMs, until: env.now() + pauseMs };
      return reason;
    }
  }
}
