import { messageOf } from "../../../storage/is-error.ts";
import type { Obstacle, Place } from "../datadir/start/next-start.ts";
import { PeerCallError } from "../peer/transport.ts";
import type { Replicator } from "../replication/replicator.ts";

/** Less than the time between two surveys of the doctor. */
const PAUSE_MS = 500;
const CONNECT_MS = 5_000;

export interface RestartDeps {
  /** Checks the settings and files that a start would read now. */
  readonly checkNextStart?: ((place: Place) => Promise<Obstacle[]>) | undefined;
  /** Sends a request over a new connection. */
  readonly probePeer?: (url: string, timeoutMs: number) => Promise<unknown>;
}

interface Check {
  found: readonly Obstacle[];
  /** Infinite while it runs. */
  nextAt: number;
}

/**
 * Finds out whether this member could start again, and connect to its peers. Each call returns the last result and begins
 * the next check, so a disk or a peer that hangs does not delay the metrics.
 */
export class RestartCheck {
  readonly #replicator: Replicator;
  readonly #deps: RestartDeps;
  /** By the id of this member or of a peer. */
  readonly #checks = new Map<bigint, Check>();

  constructor(replicator: Replicator, deps: RestartDeps) {
    this.#replicator = replicator;
    this.#deps = deps;
  }

  obstacles(): Obstacle[] {
    const { machine, memberId, withdrawn } = this.#replicator;
    const { checkNextStart } = this.#deps;
    if (checkNextStart === undefined || withdrawn.aborted) return [];
    const members = machine.cluster.members();
    for (const id of this.#checks.keys()) if (!members.some((member) => member.id === id)) this.#checks.delete(id);
    return members.flatMap(({ id, peerURLs: peerUrls }) =>
      this.#latest(id, () =>
        id === memberId ? checkNextStart({ peerUrls, members: members.length }) : this.#connect(id, peerUrls),
      ),
    );
  }

  #latest(id: bigint, run: () => Promise<Obstacle[]>): readonly Obstacle[] {
    const { env, log } = this.#replicator;
    const check = this.#checks.get(id) ?? { found: [], nextAt: env.now() };
    this.#checks.set(id, check);
    if (env.now() < check.nextAt) return check.found;
    check.nextAt = Number.POSITIVE_INFINITY;
    run()
      .then((found) => {
        for (const { reason, detail } of found) {
          if (check.found.some((known) => known.reason === reason && known.detail === detail)) continue;
          log.warn({ reason, error: detail }, "this member would not work after a restart");
        }
        check.found = found;
      })
      .catch((error: unknown) => log.warn({ error: String(error) }, "could not check the next start"))
      .finally(() => {
        check.nextAt = env.now() + PAUSE_MS;
      });
    return check.found;
  }

  /** Open connections outlive changes of certificates, host names and firewalls. */
  async #connect(peer: bigint, urls: readonly string[]): Promise<Obstacle[]> {
    const failures: string[] = [];
    for (const url of urls) {
      try {
        await this.#deps.probePeer?.(url, CONNECT_MS);
        return [];
      } catch (error) {
        // A peer that is down says nothing about a restart.
        const isConnected = this.#replicator.transport.activeSince(peer) !== undefined;
        if (!isConnected && !(error instanceof PeerCallError && error.isTlsFailure)) continue;
        // OpenSSL adds its thread and its source file.
        const text = messageOf(error).replace(/\w+:error:.*:SSL routines:[^:]*:([^:]+):.*/s, "$1");
        failures.push(text.includes(url) ? text : `${url}: ${text}`);
      }
    }
    return failures.length === 0 ? [] : [{ peer, reason: `a new connection fails: ${failures.join("; ")}` }];
  }
}
