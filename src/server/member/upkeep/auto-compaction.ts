import { CompactionRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../api/errors.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { AutoCompactionConfig } from "../../config/flag-values.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Command } from "../../state/command.ts";

export interface AutoCompactionDeps {
  readonly env: Env;
  readonly scope: Scope;
  readonly log: Logger;
  readonly config: AutoCompactionConfig;
  readonly isLeader: () => boolean;
  readonly currentRevision: () => number;
  readonly compactRevision: () => number;
  readonly propose: (command: Command) => Promise<unknown>;
}

const HOUR_MS = 3_600_000;
const SAMPLES_PER_INTERVAL = 10;
const REVISION_INTERVAL_MS = 300_000;

/**
 * Compacts the history automatically, on etcd's schedule (C-6). Only the leader compacts. But every member samples its
 * revision, so that a new leader knows the revisions from before its election.
 */
export class AutoCompaction {
  readonly #deps: AutoCompactionDeps;

  constructor(deps: AutoCompactionDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { config } = this.#deps;
    if (config.mode === "periodic") this.#startPeriodic(config.periodMs);
    else if (config.mode === "revision") this.#startRevision(config.revisions);
  }

  /**
   * Samples the revision ten times per interval. The interval is the period, or an hour if that is shorter. The first
   * compaction follows after a whole period, and then there is one per interval. Each compacts to the revision of one
   * period ago.
   */
  #startPeriodic(periodMs: number): void {
    const { env, isLeader, currentRevision } = this.#deps;
    const intervalMs = Math.min(periodMs, HOUR_MS);
    const sampleMs = intervalMs / SAMPLES_PER_INTERVAL;
    const kept = Math.floor(periodMs / sampleMs) + 1;
    const samples: number[] = [];
    // May be early by a tenth of the time between samples, because timers are not exact.
    let dueAt = env.now() + periodMs - sampleMs / 10;
    const sample = (): void => {
      samples.push(currentRevision());
      if (samples.length > kept) samples.shift();
    };
    sample();
    this.#deps.scope.every(sampleMs, async () => {
      const [oldest = 0] = samples;
      if (isLeader() && env.now() >= dueAt && (await this.#compact(oldest, "periodic"))) {
        dueAt = env.now() + intervalMs - sampleMs / 10;
      }
      sample();
    });
  }

  #startRevision(revisions: number): void {
    const { isLeader, currentRevision } = this.#deps;
    this.#deps.scope.every(REVISION_INTERVAL_MS, async () => {
      if (isLeader()) await this.#compact(currentRevision() - revisions, "revision");
    });
  }

  /** Returns false if nothing was compacted. The next sample then tries again. */
  async #compact(revision: number, mode: string): Promise<boolean> {
    const { log, compactRevision } = this.#deps;
    // The revision is already compacted, for example by a client, or there is no history yet.
    if (revision <= Math.max(0, compactRevision())) return false;
    log.info({ revision }, `starting auto ${mode} compaction`);
    try {
      await this.#deps.propose({ compaction: CompactionRequest.create({ revision }) });
    } catch (error) {
      if (error !== errors.compacted) {
        log.warn({ revision, error: String(error) }, `failed auto ${mode} compaction`);
        return false;
      }
    }
    log.info({ revision }, `completed auto ${mode} compaction`);
    return true;
  }
}
