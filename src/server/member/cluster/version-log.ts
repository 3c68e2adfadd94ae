import { hexId } from "../../../api/ids.ts";
import type { Replicator } from "../../replication/replicator.ts";

/** Logs each change of the cluster version on every member, with the messages of etcd, which operators wait for. */
export class VersionLog {
  readonly #replicator: Replicator;
  #version: string | undefined;

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
    this.#version = replicator.machine.cluster.version;
  }

  /** Called after an entry that sets the cluster version. */
  applied(): void {
    const { log, memberId, clusterId, machine } = this.#replicator;
    const [from, to] = [this.#version, machine.cluster.version];
    if (from === to) return;
    this.#version = to;
    const ids = { "cluster-id": hexId(clusterId), "local-member-id": hexId(memberId) };
    if (from === undefined) {
      log.info({ ...ids, "cluster-version": to }, "set initial cluster version");
      return;
    }
    log.info({ ...ids, from, to, "cluster-version": to }, "updated cluster version");
    const { enabled, targetVersion } = machine.cluster.downgrade;
    if (!enabled || to !== targetVersion) return;
    const flag = `--etcd-version=${targetVersion.split(".", 2).join(".")}`;
    const advice = `the downgrade ends when each member was restarted with ${flag}, or replaced by an etcd of that version`;
    log.info({ "target-version": to, advice }, "The server is ready to downgrade");
  }
}
