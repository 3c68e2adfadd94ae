import { DowngradeRequestDowngradeAction as Action } from "../../../../proto/generated/etcdserverpb.ts";
import type { CallLimits } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import { compareVersions, OLDEST_ETCD_VERSION } from "../../../api/versions.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Command } from "../../state/command.ts";
import type { Cluster } from "../../state/machine.ts";
import type { Versions } from "./versions.ts";

export interface DowngradeDeps {
  readonly log: Logger;
  readonly cluster: Cluster;
  readonly versions: () => Versions;
  /** See ClusterVersion.lowestReported. */
  readonly lowestReported: () => Promise<string | undefined>;
  readonly readBarrier: (limits: CallLimits) => Promise<void>;
  readonly propose: (command: Command, limits: CallLimits) => Promise<unknown>;
}

/** Validates, starts or cancels a downgrade (N-15). Returns the cluster version in the form of that version. */
export async function downgrade(
  deps: DowngradeDeps,
  action: number,
  version: string,
  callLimits: CallLimits,
): Promise<string> {
  const { log, cluster, versions, readBarrier, propose } = deps;
  /** Some responses differ between etcd 3.5 and 3.6. */
  const isOf36 = (): boolean => compareVersions(versions().server, "3.6") >= 0;
  switch (action) {
    case Action.VALIDATE:
    case Action.ENABLE: {
      const target = parseTarget(version);
      // Another member may have started a downgrade.
      await readBarrier(callLimits);
      checkTarget(cluster, target);
      if (action === Action.ENABLE) await propose({ downgradeInfoSet: { enabled: true, ver: target } }, callLimits);
      break;
    }
    case Action.CANCEL:
      await readBarrier(callLimits);
      if (cluster.downgrade.enabled) await cancel(deps, callLimits);
      else if (!isOf36()) throw errors.downgradeNotInflight;
      else log.warn({ error: errors.downgradeNotInflight.message }, "failed to cancel downgrade");
      break;
    default:
      throw errors.unknownDowngradeAction;
  }
  const { version: current = "" } = cluster;
  return isOf36() ? current.split(".", 2).join(".") : current;
}

/**
 * Ends the downgrade, and restores the cluster version if no member was replaced yet. The leader cannot do that afterwards,
 * because the members then report the lowered version of the cluster.
 */
async function cancel({ cluster, lowestReported, propose }: DowngradeDeps, callLimits: CallLimits): Promise<void> {
  const lowest = await lowestReported();
  await propose({ downgradeInfoSet: { enabled: false, ver: "" } }, callLimits);
  const { version = "" } = cluster;
  if (lowest === undefined || compareVersions(lowest, version) <= 0) return;
  await propose({ clusterVersionSet: { ver: lowest } }, callLimits);
}

/** Throws unless the target is the version before that of the cluster. Members cannot report one before 3.5. */
function checkTarget({ version, downgrade }: Cluster, target: string): void {
  if (version === undefined) throw errors.downgradeNoClusterVersion;
  const [major = 0, minor = 0] = version.split(".").map(Number);
  if (target !== `${major}.${minor - 1}.0`) throw errors.downgradeInvalidTarget;
  if (downgrade.enabled) throw errors.downgradeInProgress;
  if (compareVersions(target, OLDEST_ETCD_VERSION) < 0) throw errors.downgradeInvalidTarget;
}

/** Accepts "X.Y" or a semantic version, and returns "X.Y.0". */
function parseTarget(version: string): string {
  const match = /^(\d{1,9})\.(\d{1,9})(?:\.\d{1,9}(?:-[\w.-]+)?(?:\+[\w.-]+)?)?$/.exec(version);
  if (match === null) throw errors.downgradeWrongFormat;
  return `${Number(match[1])}.${Number(match[2])}.0`;
}
