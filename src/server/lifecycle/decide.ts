/**
 * What a member does next, in every situation. Pure. The rules are in decisions/, with one file for each question. runner.ts executes
 * the action and asks again, and README.md explains why these rules let at most one cluster serve.
 */

import { fail, must } from "../../../raft/assert.ts";
import { misplacedData } from "../config/protection.ts";
import { type Action, type DiskSituation, refuse, type Situation, waitFor } from "./decisions/actions.ts";
import { decideFromDisk } from "./decisions/from-disk.ts";
import { withInitialCluster } from "./decisions/initial-cluster.ts";
import { besideRecovery, enterTimeline, followFailover } from "./decisions/recovery-actions.ts";
import { refuseSettingsOfOtherMember, withData } from "./decisions/whether-data-runs.ts";
import { withDamage } from "./decisions/whether-to-heal.ts";
import { withJoin } from "./decisions/which-cluster-to-join.ts";

export function decide(situation: Situation): Action {
  return situation.arriving ?? decideFromDisk(situation) ?? decideWithPeers(situation);
}

/** False if `decide` does not look at the survey. The loop then skips the survey. */
export function dependsOnPeers(situation: DiskSituation): boolean {
  return decideFromDisk(situation) === undefined;
}

function decideWithPeers(situation: Situation): Action {
  const { config, finding, join, meeting, formerCluster } = situation;
  switch (finding.kind) {
    case "intact":
      return withData(situation, finding);
    case "damaged":
      if (finding.isFollowing) return enterTimeline(situation, must(meeting, "the timeline that the member joins"));
      return (
        followFailover(situation, finding) ??
        refuseSettingsOfOtherMember(situation, finding) ??
        withDamage(situation, finding)
      );
    case "removed":
      return withJoin(situation, must(join, "a removed member without --join exits"));
    case "empty": {
      const misplaced = misplacedData(config.protectionGaps);
      if (misplaced !== undefined) return refuse(misplaced);
      if (join !== undefined) return withJoin(situation, join);
      // A member can register only once.
      if (config.discovery?.kind === "registry" && finding.formerData !== undefined) return refuse(finding.formerData);
      if (config.discovery && !config.isDiscovered) return { kind: "discover" };
      const action = besideRecovery(situation, withInitialCluster(situation));
      return action.kind === "bootstrap" && formerCluster !== undefined ? waitFor(formerCluster) : action;
    }
    default:
      return fail(`the finding ${finding.kind} needs no peers`);
  }
}
