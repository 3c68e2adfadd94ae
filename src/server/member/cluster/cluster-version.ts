import { unapplied } from "../../../../raft/raft.ts";
import { errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { compareVersions, OLDEST_ETCD_VERSION } from "../../../api/versions.ts";
import { forDistance } from "../../../platform/network/distance.ts";
import { ask, type Question, whyUnanswered } from "../../peer/question.ts";
import type { PeerTransport } from "../../peer/transport.ts";
import type { Guard } from "../../replication/proposals.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Command } from "../../state/command.ts";
import { requestUnlessOnKeys } from "../../state/entry.ts";
import type { Cluster } from "../../state/machine.ts";
import type { Versions } from "./versions.ts";

export interface ClusterVersionDeps extends Pick<Replicator, "log" | "memberId" | "scope"> {
  readonly versions: () => Versions;
  readonly cluster: Cluster;
  readonly transport: Pick<PeerTransport, "request">;
  readonly pollMs: number;
  readonly electionMs: number;
  readonly propose: (command: Command) => Promise<unknown>;
}

/** The answer is the version that the member reports. */
export const VERSION: Question<string> = {
  method: "GET",
  path: "/version",
  timeoutMs: (electionMs) => forDistance(4_000, electionMs),
  read({ body }) {
    const version: unknown = JSON.parse(body.toString())?.etcdserver;
    return typeof version === "string" && /^\d+\.\d+\.\d+/.test(version) ? version : undefined;
  },
};

/** The version of a new cluster if a member does not answer. */
const UNDECIDED = "3.0.0";
/** A new leader first serves the clients that have waited for it. */
const FIRST_POLL_MS = 100;

/**
 * Lets the leader set the cluster version, as X.Y.0, by the rules of etcd:
 *
 * - It is the lowest version that members report, so it is raised when the last member was upgraded.
 * - It is lowered only by a downgrade, as soon as that is enabled. The downgrade ends when all members report its target.
 * - A downgrade that is cancelled before a member reports its target is undone (downgrade.ts).
 */
export class ClusterVersion {
  readonly #deps: ClusterVersionDeps;
  #busy = false;

  constructor(deps: ClusterVersionDeps) {
    this.#deps = deps;
  }

  lead(term: Scope): void {
    if (this.#deps.cluster.version === undefined) this.#poll(term);
    else term.after(FIRST_POLL_MS, () => this.#poll(term));
  }

  #poll(term: Scope): void {
    term.after(this.#deps.pollMs, () => this.#poll(term));
    if (this.#busy) return;
    this.#busy = true;
    this.#decide(term)
      .catch((error: unknown) => {
        // For example, the leadership was lost or the disk is slow. The next poll tries again.
        this.#deps.log.warn({ error: String(error) }, "failed to decide the cluster version");
      })
      .finally(() => {
        this.#busy = false;
      });
  }

  /** Returns the lowest version that the members report, as X.Y.0. Undefined if one of them does not answer. */
  async lowestReported(): Promise<string | undefined> {
    const { scope, electionMs } = this.#deps;
    // A client waits for this, by default for five seconds.
    const lowest = lowestOf(await this.#reported(scope, VERSION.timeoutMs(electionMs) / 2));
    return lowest && withoutPatch(lowest);
  }

  #reported(scope: Scope, timeoutMs?: number): Promise<(string | undefined)[]> {
    return Promise.all(this.#deps.cluster.members().map((member) => this.#versionOf(member.id, scope, timeoutMs)));
  }

  async #decide(term: Scope): Promise<void> {
    const { cluster, log, propose } = this.#deps;
    const versions = await this.#reported(term);
    if (term.hasEnded) return;
    const { enabled, targetVersion } = cluster.downgrade;
    const lowest = lowestOf(versions);
    const next = cluster.version === undefined || !enabled ? this.#raised(lowest) : this.#lowered(lowest);
    if (next !== undefined) {
      await propose({ clusterVersionSet: { ver: next } });
    } else if (
      enabled &&
      lowest !== undefined &&
      versions.every((version = "") => isSameMinor(version, targetVersion))
    ) {
      await propose({ downgradeInfoSet: { enabled: false, ver: "" } });
      log.info({ "cluster-version": targetVersion }, "the cluster has been downgraded");
    }
  }

  #raised(lowest: string | undefined): string | undefined {
    const { version } = this.#deps.cluster;
    const next = withoutPatch(lowest ?? UNDECIDED);
    if (version === undefined) return next;
    return lowest !== undefined && compareVersions(lowest, version) > 0 ? next : undefined;
  }

  #lowered(lowest: string | undefined): string | undefined {
    const { cluster, log } = this.#deps;
    const { targetVersion } = cluster.downgrade;
    const version = cluster.version as string;
    if (lowest === undefined || isSameMinor(version, targetVersion)) return undefined;
    const [major, minor] = version.split(".").map(Number) as [number, number];
    const isPossible =
      targetVersion === `${major}.${minor - 1}.0` &&
      compareVersions(targetVersion, OLDEST_ETCD_VERSION) >= 0 &&
      compareVersions(targetVersion, lowest) <= 0;
    if (isPossible) return targetVersion;
    // A member of etcd 3.5 accepts a downgrade to 3.4, and a member may have been replaced too early.
    const about = { "downgrade-target": targetVersion, "cluster-version": version, "minimal-server-version": lowest };
    log.error(about, "cannot downgrade the cluster to this version");
    return undefined;
  }

  async #versionOf(id: bigint, scope: Scope, timeoutMs?: number): Promise<string | undefined> {
    if (id === this.#deps.memberId) return this.#deps.versions().server;
    const { log, transport, electionMs } = this.#deps;
    const outcome = await ask({ transport, scope, electionMs }, id, VERSION, { timeoutMs });
    if (outcome.kind === "answered") return outcome.answer;
    log.debug({ "remote-peer-id": hexId(id), error: whyUnanswered(outcome) }, "failed to get a member's version");
    return undefined;
  }
}

/** The leader decides by the applied state. Behind the cancellation of a downgrade, its decision would lower the version for good. */
export function versionGuard({ machine: { cluster }, raft }: Replicator): Guard {
  const { enabled } = cluster.downgrade;
  return ({ role }, batch) => {
    if (role !== "leader") return errors.notLeader;
    const ahead = [...(unapplied(raft) ?? []), ...batch];
    const isChanged =
      cluster.downgrade.enabled !== enabled ||
      ahead.some((entry) => requestUnlessOnKeys(entry)?.downgradeInfoSet !== undefined);
    return enabled && isChanged ? errors.downgradeNotInflight : undefined;
  };
}

function lowestOf(versions: readonly (string | undefined)[]): string | undefined {
  const known = versions.filter((version) => version !== undefined);
  return known.length < versions.length ? undefined : known.sort(compareVersions)[0];
}

function withoutPatch(version: string): string {
  return `${version.split(".", 2).join(".")}.0`;
}

function isSameMinor(a: string, b: string): boolean {
  return compareVersions(a, b) === 0;
}
