import type { DataDirs } from "../../datadir/files/state-files.ts";
import { type TimelineDeps, writeOwnTimeline } from "../../datadir/timeline/own-timeline.ts";
import type { Timeline, TimelineRecord } from "../../datadir/timeline/timeline-file.ts";
import { NEW, UNNAMED } from "../../peer/timeline-claim.ts";
import type { PeerTimeline } from "../../peer/transport.ts";

/** What this member knows about its timeline. The claim only moves forward: from NEW over UNNAMED to an id, which is final. */
export class KnownTimeline implements PeerTimeline {
  onClaim: (peer: bigint, claim: string | undefined) => void = () => undefined;
  readonly #deps: TimelineDeps;
  readonly #dirs: DataDirs;
  #record: TimelineRecord;
  #onDisk: TimelineRecord;
  #saving = Promise.resolve(true);

  constructor(deps: TimelineDeps, dirs: DataDirs, record: TimelineRecord) {
    this.#deps = deps;
    this.#dirs = dirs;
    this.#record = record;
    this.#onDisk = record;
  }

  get timeline(): Timeline | undefined {
    return this.#record.history;
  }

  get candidate(): Timeline | undefined {
    return this.#record.candidate;
  }

  get record(): TimelineRecord {
    return this.#record;
  }

  get claim(): string {
    return this.timeline?.id ?? (this.candidate === undefined ? UNNAMED : NEW);
  }

  /** Undefined is the timeline of a cluster that has no id yet. Has no effect on a member that has an id. */
  accept(timeline: Timeline | undefined): void {
    if (this.timeline !== undefined || (timeline === undefined && this.candidate === undefined)) return;
    // The log entry with the id lacks the birth. Members that were restored together have recorded the same one.
    const birth = timeline?.birth ?? this.candidate?.birth;
    this.#record = { history: timeline && birth ? { ...timeline, birth } : timeline };
    if (timeline !== undefined) {
      this.#deps.log.info({ "history-id": timeline.id, origin: timeline.origin }, "learned the timeline id");
    }
    void this.save();
  }

  /** Resolves with whether the claim is on disk. A failure is not fatal, because the next start learns the timeline again. */
  save(): Promise<boolean> {
    this.#saving = this.#saving.then(async () => {
      const record = this.#record;
      try {
        if (record !== this.#onDisk) await writeOwnTimeline(this.#deps.disk, this.#dirs, record);
        this.#onDisk = record;
      } catch (error) {
        this.#deps.log.warn({ error: String(error) }, "could not write the timeline file");
      }
      return record === this.#onDisk;
    });
    return this.#saving;
  }
}
