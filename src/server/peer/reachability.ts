import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";

/** Whether a member is reachable. The last success or failure of a stream decides, or of a POST in its place. */
export class Reachability {
  readonly #env: Env;
  readonly #logger: Logger;
  readonly #peerId: string;
  /** How often the peer became inactive. */
  disconnections = 0;
  /** When the peer was lost, in milliseconds since 1970. 0 while it is active, and if it has never been. */
  lostAt = 0;
  activeSince: number | undefined;
  /** When the peer was added, last became inactive, or last answered a probe. */
  #aliveAt: number;

  constructor(env: Env, logger: Logger, peerId: string) {
    this.#env = env;
    this.#logger = logger;
    this.#peerId = peerId;
    this.#aliveAt = env.now();
  }

  /** Undefined while the peer is active. */
  get silentSince(): number | undefined {
    return this.activeSince === undefined ? this.#aliveAt : undefined;
  }

  /** A member that heals answers probes, and stays inactive. */
  probed(): void {
    this.#aliveAt = this.#env.now();
  }

  succeeded(): void {
    if (this.activeSince !== undefined) return;
    this.activeSince = this.#env.now();
    this.lostAt = 0;
    this.#logger.info({ "peer-id": this.#peerId }, "peer became active");
  }

  failed(channel: string, error: string): void {
    if (this.activeSince === undefined) {
      this.#logger.debug({ "peer-id": this.#peerId, channel, error }, "peer is still inactive");
      return;
    }
    this.activeSince = undefined;
    this.disconnections++;
    this.lostAt = this.#env.wallClock();
    this.#aliveAt = this.#env.now();
    this.#logger.warn(
      { "peer-id": this.#peerId, channel, error },
      "peer became inactive (message send to peer failed)",
    );
  }
}
