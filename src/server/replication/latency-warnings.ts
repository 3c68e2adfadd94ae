import { ENTRY_NORMAL, type Entry } from "../../../raft/types.ts";
import { errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import { requestText } from "../../api/request-text.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import { durationText } from "../../platform/metrics/slow-steps.ts";
import type { Config } from "../config/config.ts";
import { decodeCommand } from "../state/entry.ts";
import type { Applied } from "../state/machine.ts";

type LatencyWarningsOptions = Pick<Config, "heartbeatMs" | "slowApplyMs">;

/** Logs and counts what takes a replicator too long, in the words of etcd. */
export class LatencyWarnings {
  readonly #env: Env;
  readonly #log: Logger;
  readonly #options: LatencyWarningsOptions;
  readonly #observer: Observer;
  #leaderLostAt: number | undefined;

  constructor(env: Env, log: Logger, options: LatencyWarningsOptions, observer: Observer) {
    this.#env = env;
    this.#log = log;
    this.#options = options;
    this.#observer = observer;
  }

  /** Receives every entry with the time that it took. */
  readonly applied = (entry: Entry, outcome: Applied, ms: number): void => {
    const { command, result } = outcome;
    if (command !== undefined) {
      const times = this.#observer.applyTimes.of(command);
      // As in etcd, a compaction that has already been made is no failure.
      const isFailure = result.kind === "error" && result.error !== errors.compacted;
      (isFailure ? times.failed : times.succeeded).observe(ms / 1_000);
    }
    if (ms > this.#options.slowApplyMs) this.#logApply(entry, outcome, ms);
  };

  #logApply(entry: Entry, { result }: Applied, ms: number): void {
    this.#observer.slowApplies++;
    const decoded = entry.type === ENTRY_NORMAL ? decodeCommand(entry.data) : undefined;
    this.#log.warn(
      {
        took: durationText(ms),
        "expected-duration": durationText(this.#options.slowApplyMs),
        prefix: "",
        request: decoded?.kind === "command" ? requestText(decoded.request) : "",
        response: "",
        ...(result.kind === "error" && { error: result.error }),
        index: entry.index,
        "request-size": entry.data.length,
      },
      "apply request took too long",
    );
  }

  readonly readRetried = (id: string, afterMs: number): void => {
    this.#log.warn(
      { "sent-request-id": id, "retry-timeout": durationText(afterMs) },
      "waiting for ReadIndex response took too long, retrying",
    );
  };

  /** Like etcd, expects a heartbeat within two intervals. `lateMs` is the time after the first one. */
  heartbeatSent(lateMs: number, from: bigint, members: readonly { readonly id: bigint }[]): void {
    const { heartbeatMs } = this.#options;
    if (lateMs <= heartbeatMs) return;
    for (const { id } of members) {
      if (id === from) continue;
      this.#observer.lateHeartbeats++;
      this.#log.warn(
        {
          to: hexId(id),
          "heartbeat-interval": durationText(heartbeatMs),
          "expected-duration": durationText(2 * heartbeatMs),
          "exceeded-duration": durationText(lateMs - heartbeatMs),
        },
        "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
      );
    }
  }

  /** `leader` is 0 if there is none. */
  leaderChanged(leader: bigint): void {
    const now = this.#env.now();
    if (leader === 0n) this.#leaderLostAt = now;
    else if (this.#leaderLostAt !== undefined) {
      this.#observer.steps.add("elect a leader", this.#leaderLostAt, now);
      this.#leaderLostAt = undefined;
    }
  }
}
