import { hexId } from "../../api/ids.ts";
import type { Logger } from "../../platform/log.ts";
import type { Cluster } from "../../state/machine.ts";

export interface VersionLogDeps {
  readonly log: Logger;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly cluster: Pick<Cluster, "version" | "downgrade">;
}

/** Logs each change of the cluster version on every member, with the messages of etcd, which operators wait for. */
export class VersionLog {
  readonly #deps: VersionLogDeps;
  #version: string | undefined;

  constructor(deps: VersionLogDeps) {
    this.#deps = deps;
    this.#version = deps.cluster.version;
  }

  /** Called after an entry that sets the cluster version. */
  applied(): void {
    const { log, memberId, clusterId, cluster } = this.#deps;
    const [from, to] = [this.#version, cluster.version];
    if (from === to) return;
    this.#version = to;
    const ids = { "cluster-id": hexId(clusterId), "local-member-id": hexId(memberId) };
    if (from === undefined) {
      log.info({ ...ids, "cluster-version": to }, "set initial cluster version");
      return;
    }
    log.info({ ...ids, from, to, "cluster-version": to }, "updated cluster version");
    const { enabled, targetVersion } = cluster.downgrade;
    if (!enabled || to !== targetVersion) return;
    const flag = `--etcd-version=${targetVersion.split(".", 2).join(".")}`;
    const advice = `the downgrade ends when each member was restarted with ${flag}, or replaced by an etcd of that version`;
    log.info({ "target-version": to, advice }, "The server is ready to downgrade");
  }
}
