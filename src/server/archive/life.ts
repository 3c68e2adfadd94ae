import type { Env } from "../../platform/env.ts";
import type { Archive } from "./archive.ts";
import { quietMsOf, readHeartbeat } from "./heartbeat.ts";
import type { Overview } from "./overview.ts";

const USUAL_ELECTION_MS = 1_000;

/**
 * - `alive`: the archive has changed between two looks, and has not been quiet for long enough since.
 * - `unsure`: it has a heartbeat, which has not been watched for long enough.
 * - `silent`: it shows no sign of a running cluster.
 */
export type Life = "alive" | "unsure" | "silent";

/** Finds out whether a cluster writes to an archive. It compares contents and uses no wall clock, because clocks may be wrong. */
export class LifeWatch {
  readonly #env: Pick<Env, "now">;
  readonly #intervalMs: number;
  #last: { readonly signs: string; readonly since: number; readonly hasChanged: boolean } | undefined;

  /** `intervalMs` is --archive-interval. */
  constructor(env: Pick<Env, "now">, intervalMs: number) {
    this.#env = env;
    this.#intervalMs = intervalMs;
  }

  /** The caller has just read the overview. After a failure, use a new watch: the cluster may have been unable to write too. */
  async look(archive: Archive, { tips }: Overview): Promise<Life> {
    const askedAt = this.#env.now();
    const heartbeat = await readHeartbeat(archive);
    const signs = [heartbeat?.text, ...tips.map(({ history, last }) => `${history} ${last.index}`)].join();
    if (this.#last?.signs !== signs)
      this.#last = { signs, since: this.#env.now(), hasChanged: this.#last !== undefined };
    const { since, hasChanged } = this.#last;
    if (askedAt - since >= (heartbeat?.quietMs ?? quietMsOf(this.#intervalMs, USUAL_ELECTION_MS))) return "silent";
    if (hasChanged) return "alive";
    return heartbeat === undefined ? "silent" : "unsure";
  }
}
