/** Runs each member in a control group of its own, which shows the memory that its container would be charged. */
import { totalmem } from "node:os";
import { type Cluster, createCluster, startAll } from "../../test/support/cluster.ts";
import { ControlGroup, NO_CONTROL_GROUPS, parentGroup } from "../../test/support/control-group.ts";

export class Containers {
  readonly #groups = new Map<Cluster, ControlGroup[]>();

  /** The groups do not limit the members. Without the right to create groups, the members have none. */
  readonly start = async (binary: string, flags: readonly string[]): Promise<Cluster> => {
    const cluster = await createCluster(3, flags, binary);
    if (parentGroup() === undefined) return await startAll(cluster);
    const groups: ControlGroup[] = [];
    this.#groups.set(cluster, groups);
    for (const member of [...cluster.members]) {
      const group = new ControlGroup(totalmem());
      groups.push(group);
      cluster.replace(member, group.confine(member));
    }
    return await startAll(cluster);
  };

  /** Throws if the members have no groups. */
  meanWorkingSetMiB(cluster: Cluster): number {
    const groups = this.#groups.get(cluster);
    if (groups === undefined) throw new Error(NO_CONTROL_GROUPS);
    return groups.reduce((sum, group) => sum + group.workingSetBytes, 0) / groups.length / 2 ** 20;
  }

  /** The members must have ended. */
  remove(): void {
    for (const group of [...this.#groups.values()].flat()) group.remove();
    this.#groups.clear();
  }
}
