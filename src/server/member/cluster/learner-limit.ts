import { compareVersions } from "../../../api/versions.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Cluster } from "../../state/machine.ts";

const FIRST_VERSION_WITH_FLAG = "3.6";
const LIMIT_OF_ETCD_3_5 = 1;

/**
 * Warns if --max-learners is not 1 and there may be members of etcd 3.5. Quorate writes its limit into the entry that
 * adds a learner. etcd 3.5 ignores that and allows one learner, so the members would disagree about the second one.
 */
export function warnOfOtherLimit(maxLearners: number, { version }: Pick<Cluster, "version">, log: Logger): void {
  if (maxLearners === LIMIT_OF_ETCD_3_5 || version === undefined) return;
  if (compareVersions(version, FIRST_VERSION_WITH_FLAG) >= 0) return;
  log.warn(
    { "max-learners": maxLearners, "cluster-version": version },
    "members of etcd 3.5 allow one learner: in a cluster with them, start this member with --max-learners=1",
  );
}
