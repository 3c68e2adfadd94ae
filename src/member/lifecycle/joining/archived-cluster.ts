/** Keeps empty founders from starting an empty cluster while their archive has the data, and restores that. */
import { messageOf } from "../../../../storage/is-error.ts";
import type { Archive } from "../../../archive/archive.ts";
import { hasObjects, NEWEST } from "../../../archive/catalog.ts";
import { restoreArchive } from "../../../archive/restore.ts";
import { abortable } from "../../../client/abortable.ts";
import type { Config } from "../../../config/config.ts";
import { asFounder } from "../../../datadir/founding.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import type { Host } from "../host.ts";
import type { ArchiveFinding } from "./messages.ts";

/** Each failed restore doubles the pause before the next, because it may have downloaded much. */
const LONGEST_PAUSE_MS = 300_000;

export class ArchivedCluster {
  /** Only a finding from before the last survey counts. A later one may show the cluster that the others have just founded. */
  finding: ArchiveFinding = "unknown";
  readonly #config: Config;
  readonly #host: Host;
  readonly #archive: Archive;
  #failure = { reason: "", pauseMs: 0, until: 0 };

  constructor(config: Config, host: Host, archive: Archive) {
    this.#config = config;
    this.#host = host;
    this.#archive = archive;
  }

  /** Returns the reason if the archive cannot be read. */
  async look(signal: AbortSignal): Promise<string | undefined> {
    try {
      this.finding = (await abortable(hasObjects(this.#archive), signal)) ? "used" : "empty";
      return undefined;
    } catch (error) {
      this.finding = "unknown";
      return `all founders are empty, but the archive ${this.#archive.url} may have data, and cannot be read: ${messageOf(error)}`;
    }
  }

  /** Creates the data of this member. Returns the reason if that has failed, or if `confirm` has rejected at its end. */
  async restore(
    signal: AbortSignal,
    onProgress: (line: string) => void,
    confirm: () => Promise<void>,
  ): Promise<string | undefined> {
    const { env, log } = this.#host;
    const archive = this.#archive;
    if (env.now() < this.#failure.until) return this.#failure.reason;
    const { name, advertisePeerUrls: urls } = asFounder(this.#config);
    const config = { ...asFounder(this.#config), initialCluster: [{ name, urls }] };
    const report = (line: string): void => {
      onProgress(line.trim());
      log.info({ archive: archive.url, progress: line.trim() }, "restoring the archive");
    };
    report("all founders are empty");
    try {
      const progress = createProgress(report, env.now);
      const deps = { ...this.#host, archive, config, signal, confirm, progress, wallClock: env.wallClock };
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
