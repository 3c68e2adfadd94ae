/** Keeps empty initial members from starting an empty cluster while their archive has the data, and restores that. */

import { must } from "../../../../raft/assert.ts";
import { messageOf } from "../../../../storage/is-error.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import { type Archive, untilAborted } from "../../archive/archive.ts";
import { choicesText, NEWEST } from "../../archive/catalog.ts";
import { type Life, LifeWatch } from "../../archive/life.ts";
import { openTimelines, readOverview } from "../../archive/overview.ts";
import { probe } from "../../archive/probe.ts";
import { asOnlyInitialMember } from "../../datadir/start/initial-members.ts";
import { configuredVoters } from "../../recovery/describe.ts";
import { restoreArchive } from "../../recovery/restore/restore-archive.ts";
import type { LoopDeps } from "../host.ts";
import type { ArchiveFinding } from "./messages.ts";

/** Each failed restore doubles the pause before the next, because it may have downloaded much. */
const LONGEST_PAUSE_MS = 300_000;
/** A look at an archive with data takes many requests. */
const LOOK_EVERY_MS = 5_000;
const LOOK_WHILE_UNSURE_MS = 1_000;

const SIGNS_OF_LIFE = {
  alive:
    "all initial members are empty, but a running cluster writes to the archive: repair the network to its members, and this one " +
    "joins them. For a copy of that cluster, add --archive-read-only",
  unsure: "all initial members are empty, and watch the archive for some seconds, because its cluster may still run",
  silent: undefined,
};

export class ArchivedCluster {
  /** Only a finding from before the last survey counts. A later one may show the cluster that the others have just bootstrapped. */
  finding: ArchiveFinding = "unknown";
  /** What the last look has found, for the comparison with the other initial members. */
  content: string | undefined;
  readonly #deps: LoopDeps & { readonly archive: Archive };
  #lookedAt = 0;
  #hasData = false;
  #watch: LifeWatch | undefined;
  #life: Life = "silent";
  #doubt: string | undefined;
  #failure = { reason: "", pauseMs: 0, until: 0 };

  constructor(deps: LoopDeps, archive: Archive) {
    this.#deps = { ...deps, archive: untilAborted(archive, deps.stopSignal) };
  }

  /** Returns the reason if the archive cannot be read, may belong to a running cluster, or does not say which state is the newest. */
  async look(): Promise<string | undefined> {
    const everyMs = this.#life === "unsure" ? LOOK_WHILE_UNSURE_MS : LOOK_EVERY_MS;
    const isRecent = this.finding === "used" && this.#deps.env.now() - this.#lookedAt < everyMs;
    return isRecent ? this.#doubt : await this.#read();
  }

  /** Whether the archive has the data of a cluster that shows no life, and this member does not restore it by itself. */
  get awaitsRestore(): boolean {
    const needsOperator = !this.#deps.config.archive?.restores || this.#doubt !== undefined;
    return this.#hasData && this.#life === "silent" && needsOperator;
  }

  async #read(): Promise<string | undefined> {
    const { archive, config, env, log } = this.#deps;
    try {
      const { isReadOnly, intervalMs } = must(config.archive, "the flag --archive");
      let overview = await readOverview(archive);
      if (overview.tips.length === 0 && !isReadOnly)
        overview = await readOverview(archive, await probe(archive, env, log));
      this.#watch ??= new LifeWatch(env, intervalMs);
      // A copy that never writes to the archive is meant to run beside its original.
      if (!isReadOnly) this.#life = await this.#watch.look(archive, overview);
      const open = openTimelines(overview.tips, overview.records);
      // The archive of a running cluster grows between the looks of two initial members.
      const ends = open.map(({ history, last }) => (isReadOnly ? history : `${history} up to entry ${last.index}`));
      this.#hasData = overview.tips.length > 0;
      this.finding = this.#hasData ? "used" : "empty";
      // A running cluster may not have finished its first base.
      if (this.finding === "empty" && this.#life !== "silent") this.finding = "unknown";
      this.content =
        overview.tips.length === 0
          ? "an empty archive"
          : `the archive ${overview.ids[0] ?? "without an id"} with ${ends.slice(-4).join(", ")}`;
      this.#lookedAt = env.now();
      this.#doubt =
        open.length < 2
          ? SIGNS_OF_LIFE[this.#life]
          : `all initial members are empty, and the archive has timelines that do not continue each other: ${choicesText(open)}. Choose ` +
            `one with \`quorate archive choose ${archive.url} --timeline ID\``;
      return this.#doubt;
    } catch (error) {
      this.finding = "unknown";
      this.#watch = undefined;
      return `all initial members are empty, but the archive ${this.#deps.archive.url} may have data, and cannot be read: ${messageOf(error)}`;
    }
  }

  /** Creates the data of this member. Returns the reason if that has failed, or if `confirmPeers` has rejected at its end. */
  async restore(confirmPeers: () => Promise<void>): Promise<string | undefined> {
    const { env, log, archive, stopSignal: signal, setState } = this.#deps;
    if (env.now() < this.#failure.until) return (await this.look()) ?? this.#failure.reason;
    if (this.#doubt !== undefined) return (await this.look()) ?? "the archive has changed";
    const config = asOnlyInitialMember(this.#deps.config);
    // All initial members are empty, and offer their machines.
    const ancestry = { voters: configuredVoters(this.#deps.config), ignoresList: true };
    const confirm = async (): Promise<void> => {
      const doubt = config.archive?.isReadOnly ? undefined : await this.#read();
      if (doubt !== undefined) throw new Error(doubt);
      if (this.finding !== "used") throw new Error("the archive no longer lists any data");
      await confirmPeers();
    };
    const report = (line: string): void => {
      setState("restoring", line.trim());
      log.info({ archive: archive.url, progress: line.trim() }, "restoring the archive");
    };
    report("all initial members are empty");
    try {
      const progress = createProgress(report, env.now);
      const deps = { ...this.#deps, config, signal, confirm, progress, wallClock: env.wallClock };
      const { revision, keys, alarms } = await restoreArchive(
        { pointInTime: NEWEST },
        { ...deps, mayHaveOtherFiles: true, ancestry },
      );
      log.warn(
        { archive: archive.url, revision, keys, alarms },
        "restored the archive; the other members join this one",
      );
      return undefined;
    } catch (error) {
      if (this.#doubt !== undefined) return this.#doubt;
      const pauseMs = Math.min(LONGEST_PAUSE_MS, 2 * this.#failure.pauseMs || config.electionMs);
      const reason = `the archive cannot be restored without \`quorate restore\`, or not yet: ${messageOf(error)}`;
      this.#failure = { reason, pauseMs, until: env.now() + pauseMs };
      return reason;
    }
  }
}
