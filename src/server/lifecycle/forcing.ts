/**
 * The action `force`. For the flag --force-new-cluster and for an order of `quorate force-new-cluster` alike, the member first
 * completes its log from the archive, opens its data again, and then continues alone.
 */
import { ConfigError } from "../config/flag-values.ts";
import { hasMark, MARKS, removeMark, setMark } from "../datadir/files/markers.ts";
import type { MemberData } from "../datadir/start/member-data.ts";
import { appendArchived } from "../recovery/force/archived-writes.ts";
import { completeFromArchive, followFlag } from "../recovery/force/force-flag.ts";
import { type ForceOrder, forceNewCluster } from "../recovery/force/force-new-cluster.ts";
import type { LoopDeps } from "./host.ts";
import type { JoinEndpoint } from "./joining/endpoint.ts";

export class Forcing {
  /** From the last inspection. */
  hasNewFlag = false;
  hasTried = false;
  #hasCompletedLog = false;

  /** The member may be forced once before each incarnation. */
  reset(): void {
    this.hasTried = false;
    this.#hasCompletedLog = false;
  }

  async inspect({ config, disk }: LoopDeps): Promise<void> {
    this.hasNewFlag = config.forceNewCluster && !(await hasMark(disk, config, MARKS.usedForceFlag));
  }

  /** A start without the flag lets it count again. A member that has just been added has nothing to force. */
  async onOpened(deps: LoopDeps, isNewMember: boolean): Promise<void> {
    if (!deps.config.forceNewCluster) await removeMark(deps.disk, deps.config, MARKS.usedForceFlag);
    else if (isNewMember) await this.#useFlag(deps);
  }

  /** Returns the data with which the member goes on, or undefined if `data` must be opened again. */
  async step(deps: LoopDeps, data: MemberData, order?: ForceOrder, endpoint?: JoinEndpoint) {
    const { config, log } = deps;
    const completesLog = !this.#hasCompletedLog;
    this.#hasCompletedLog = true;
    if (this.hasNewFlag) {
      if (completesLog && (await completeFromArchive(deps, data))) return undefined;
      this.hasTried = true;
      const forced = await followFlag(deps, data);
      await this.#useFlag(deps);
      return forced;
    }
    const end = completesLog ? order?.archived : undefined;
    this.hasTried = end === undefined;
    try {
      if (end === undefined) return await forceNewCluster(config, deps, data, order);
      await appendArchived(deps, data, end);
    } catch (error) {
      // If the order of the command is refused, the member runs on as before. An interrupted attempt fails the start instead.
      if (order === undefined || !(error instanceof ConfigError)) throw error;
      this.hasTried = true;
      log.error({ reason: error.message }, "this member does not continue alone");
      endpoint?.refuseForce(error.message);
    }
    return end === undefined ? data : undefined;
  }

  async #useFlag({ config, disk }: LoopDeps): Promise<void> {
    await setMark(disk, config, MARKS.usedForceFlag);
    this.hasNewFlag = false;
  }
}
