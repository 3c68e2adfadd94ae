/** The decisions that need no answer of a peer: whether the data is opened, adopted, forced, salvaged or refused. */

import { supersededMark } from "../../datadir/files/markers.ts";
import { memberDirOf } from "../../datadir/files/state-files.ts";
import { errorOf, type Obstacle } from "../../datadir/start/obstacles.ts";
import { UNNAMED } from "../../peer/timeline-claim.ts";
import type { Intact } from "../inspect.ts";
import type { Action, DiskSituation } from "./actions.ts";

/** Peers can replace data that is damaged or lost. The other obstacles mean that the settings do not fit the data, which may be intact. */
const IS_HEALABLE: Record<Obstacle["kind"], boolean> = {
  damage: true,
  halfHealed: true,
  onlyPlaceholder: true,
  lostLog: true,
  lostCopiedStore: true,
  stagedWithoutLog: false,
  tornForce: false,
  etcdData: false,
  foreignLog: false,
  otherVersion: false,
};

/** Returns undefined if the next action depends on the peers. */
export function decideFromDisk(situation: DiskSituation): Action | undefined {
  const { finding, mayHeal } = situation;
  switch (finding.kind) {
    case "etcd":
      return { kind: "adopt" };
    case "unopened":
      if (finding.isMarked && mayHeal)
        return { kind: "salvage", cause: "it found its data damaged or incomplete while it ran" };
      return { kind: "open" };
    case "blocked":
      return healOrRefuse(situation, finding.obstacle);
    case "intact":
      return (
        forceAtStart(situation, finding) ??
        stayRetired(situation, finding) ??
        healCorruptStore(situation, finding) ??
        forceOnOrder(situation)
      );
    default:
      return undefined;
  }
}

function healOrRefuse({ config, mayHeal }: DiskSituation, obstacle: Obstacle): Action {
  const error = errorOf(config, obstacle);
  return mayHeal && IS_HEALABLE[obstacle.kind] ? { kind: "salvage", cause: error.message } : { kind: "refuse", error };
}

/** Follows --force-new-cluster, or finishes an attempt that a crash has interrupted. */
function forceAtStart(situation: DiskSituation, { tornForceAt, isRaisePending }: Intact): Action | undefined {
  const { config, hasNewForceFlag, hasTriedForce } = situation;
  if (hasTriedForce) return undefined;
  if (hasNewForceFlag || isRaisePending) return { kind: "force" };
  if (tornForceAt === undefined) return undefined;
  // A member with --join was forced by a command, and its flags never change. Any other member needs the flag again.
  return config.join || config.forceNewCluster
    ? { kind: "force" }
    : healOrRefuse(situation, { kind: "tornForce", index: tornForceAt });
}

/** Data that has never served can still join another timeline, so it goes on asking its peers. */
function stayRetired(
  { config }: DiskSituation,
  { isSuperseded, isUnborn, historyId = UNNAMED }: Intact,
): Action | undefined {
  if (!isSuperseded || isUnborn) return undefined;
  const path = `${memberDirOf(config)}/${supersededMark(historyId)}`;
  return { kind: "retire", reason: `it has yielded to another cluster, as the file ${path} shows` };
}

function healCorruptStore({ mayHeal }: DiskSituation, { isNamedCorrupt }: Intact): Action | undefined {
  return mayHeal && isNamedCorrupt ? { kind: "salvage", cause: "the alarm CORRUPT names it" } : undefined;
}

function forceOnOrder({ forceOrder, hasTriedForce }: DiskSituation): Action | undefined {
  return forceOrder === undefined || hasTriedForce ? undefined : { kind: "force", order: forceOrder };
}
